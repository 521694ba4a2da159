"""A disk with a write cache: when it loses power, it forgets every write since the last flush."""

import os
import signal
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

STARTER = ThreadPoolExecutor(1)  # nbdkit 1.32 ends with the thread that has started it, so that thread must last.


class VolatileDisk:
    """nbdkit holds the cache, so the image has only what the machine has flushed."""

    def __init__(self, image: Path) -> None:
        self.image = image
        self.process: subprocess.Popen[bytes] | None = None
        self.sockets: tempfile.TemporaryDirectory[str] | None = None

    def switch_on(self) -> str:
        """Returns the name under which QEMU opens the disk."""
        self.cut_power()
        self.sockets = tempfile.TemporaryDirectory(prefix="mk-disk-")  # The image's path can be too long for a socket.
        address, ready = Path(self.sockets.name, "socket"), Path(self.sockets.name, "pid")
        # The second filter spares this host the flushes, because the host keeps its power.
        command = ["nbdkit", "--foreground", "--log=null", "--threads=2", f"--unix={address}", f"--pidfile={ready}",
                   "--filter=cache", "--filter=fua", "file", str(self.image), "cache=writeback", "cache-min-block-size=16K",
                   "fuamode=discard"]
        environment = {**os.environ, "TMPDIR": str(self.image.parent)}
        self.process = STARTER.submit(lambda: subprocess.Popen(command, env=environment)).result()
        while not ready.exists():
            if self.process.poll() is not None:
                raise OSError(f"nbdkit does not serve {self.image}")
            time.sleep(0.02)
        return f"nbd:unix:{address}"

    def cut_power(self) -> None:
        """A machine that still runs gets an error for each request from now on."""
        if self.process and self.sockets:
            self.process.kill()
            self.process.wait()
            self.sockets.cleanup()
        self.process = self.sockets = None

    def stall(self) -> None:
        """The disk answers no request from now on."""
        if self.process:
            self.process.send_signal(signal.SIGSTOP)
            os.waitpid(self.process.pid, os.WUNTRACED)

    def copy_to(self, target: Path) -> None:
        """Writes what a power cut at this moment would leave."""
        self.stall()
        try:
            subprocess.run(["cp", "--sparse=always", self.image, target], check=True)
        finally:
            if self.process:
                self.process.send_signal(signal.SIGCONT)
