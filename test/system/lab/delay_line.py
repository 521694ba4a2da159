"""A TCP relay that delays all bytes, in place of a distant link. It needs no netem in the kernel."""

import asyncio
import contextlib
import threading


class DelayLine:
    def __init__(self, listen, target, seconds):
        self._target, self._seconds = target, seconds
        self._loop = asyncio.new_event_loop()
        self._server = self._loop.run_until_complete(asyncio.start_server(self._relay, *listen))
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._thread.start()

    def close(self):
        asyncio.run_coroutine_threadsafe(self._end(), self._loop).result()
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    async def _end(self):
        self._server.close()
        relays = asyncio.all_tasks() - {asyncio.current_task()}
        for each in relays:
            each.cancel()
        await asyncio.gather(*relays, return_exceptions=True)

    async def _relay(self, reader, writer):
        with contextlib.suppress(OSError, asyncio.CancelledError), contextlib.closing(writer):
            far_reader, far_writer = await asyncio.open_connection(*self._target)
            await asyncio.gather(self._copy(reader, far_writer), self._copy(far_reader, writer))

    async def _copy(self, reader, writer):
        try:
            with contextlib.suppress(OSError):
                while data := await reader.read(1 << 16):
                    self._loop.call_later(self._seconds, lambda data=data: writer.is_closing() or writer.write(data))
            await asyncio.sleep(self._seconds)
        finally:
            writer.close()
