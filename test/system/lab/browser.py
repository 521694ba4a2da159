"""Chromium without a window, on one of the laboratory's hosts: by the DevTools protocol over a pipe, as the test has no way
to the host's loopback."""

import base64
import hashlib
import json
import os
import shutil
import subprocess
import unittest

from lab.wait import eventually

PROGRAM = "chromium"


def key_pin(certificate):
    """The SHA-256 of a certificate's public key, as Chromium takes it."""
    pem = subprocess.run(["openssl", "x509", "-pubkey", "-noout", "-in", certificate], check=True, capture_output=True).stdout
    return base64.b64encode(hashlib.sha256(base64.b64decode(b"".join(pem.splitlines()[1:-1]))).digest()).decode()


def has_settled(host):
    """Chromium aborts its requests when an address changes, as a link-local one does soon after its interface is made."""
    links = json.loads(host.run("ip", "-json", "address", "show", "up").stdout)
    links = [link for link in links if link.get("ifname", "lo") != "lo"]
    return all(link["operstate"] in ("UP", "UNKNOWN") and not any(each.get("tentative") for each in link["addr_info"])
               for link in links)


class Browser:
    def __init__(self, host, pinned=None, addresses=None):
        """`pinned`: the file of the only certificate to accept; without it, any is accepted. `addresses`: by host name."""
        if shutil.which(PROGRAM) is None:
            raise unittest.SkipTest(f"needs {PROGRAM}, which this machine does not have")
        eventually(lambda: has_settled(host), 20, "the addresses of the browser's host")
        theirs, self._out = os.pipe()
        self._in, answers = os.pipe()
        words = [PROGRAM, "--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run",
                 "--disable-background-networking", "--disable-component-update", "--disable-sync", "--hide-scrollbars",
                 "--remote-debugging-pipe", f"--user-data-dir={host.folder}/browser",
                 f"--ignore-certificate-errors-spki-list={key_pin(pinned)}" if pinned else "--ignore-certificate-errors"]
        if addresses:
            rules = ",".join(f"MAP {name} {address}" for name, address in addresses.items())
            words += ["--no-proxy-server", "--host-resolver-rules=" + rules]
        shell = ["bash", "-c", f'exec "$@" 3<&{theirs} 4>&{answers}', "bash"]
        with open(f"{host.folder}/browser.log", "ab") as log:
            self._process = subprocess.Popen(host.enter(*shell, *words), pass_fds=(theirs, answers), stdin=subprocess.DEVNULL,
                                             stdout=log, stderr=log, env={**os.environ, "HOME": host.folder})
        os.close(theirs)
        os.close(answers)
        self._read, self._asked, self.events = b"", 0, []

    def end(self):
        self.call("Browser.close")
        self._process.wait(30)
        os.close(self._out)
        os.close(self._in)

    def _next(self):
        while b"\0" not in self._read:
            more = os.read(self._in, 1 << 20)
            assert more, "the browser has ended"
            self._read += more
        message, _, self._read = self._read.partition(b"\0")
        return json.loads(message)

    def call(self, method, session=None, **parameters):
        self._asked += 1
        asked = {"id": self._asked, "method": method, "params": parameters, **({"sessionId": session} if session else {})}
        os.write(self._out, json.dumps(asked).encode() + b"\0")
        while True:
            message = self._next()
            if message.get("id") == self._asked:
                assert "error" not in message, f"{method}: {message['error']}"
                return message["result"]
            if "method" in message:
                self.events.append(message)

    def open(self, url, **screen):
        """A page of its own, with storage that no other page has."""
        context = self.call("Target.createBrowserContext")["browserContextId"]
        target = self.call("Target.createTarget", url="about:blank", browserContextId=context)["targetId"]
        session = self.call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        page = Page(self, session, context)
        for domain in ("Page", "Runtime", "Log", "Network"):
            page.call(domain + ".enable")
        page.resize(**screen)
        page.go(url)
        return page


class Page:
    def __init__(self, browser, session, context):
        self._browser, self._session, self._context = browser, session, context

    def call(self, method, **parameters):
        return self._browser.call(method, self._session, **parameters)

    def resize(self, width=1280, height=800, dark=False):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=width < 600)
        self.call("Emulation.setEmulatedMedia",
                  features=[{"name": "prefers-color-scheme", "value": "dark" if dark else "light"}])

    def go(self, url):
        """Returns when the page is there."""
        went = self.call("Page.navigate", url=url)
        assert "errorText" not in went, f"{url}: {went}"
        there = f"document.readyState === 'complete' && {json.dumps(url)}.startsWith(location.origin)"
        eventually(lambda: self.run(there), 20, url)

    def run(self, script):
        """The value of an expression; promises are waited for."""
        done = self.call("Runtime.evaluate", expression=script, returnByValue=True, awaitPromise=True)
        assert "exceptionDetails" not in done, f"{script}: {done['exceptionDetails']}"
        return done["result"].get("value")

    def text(self):
        return self.run("document.body?.innerText ?? ''")

    def sees(self, *texts, seconds=20):
        def all_there():
            text = self.text()
            assert all(each in text for each in texts), text
            return True

        eventually(all_there, seconds, f"{texts} in the page")

    def click(self, name, role="a, button, label, input", seconds=20):
        """Whatever is called so, by its text or its label."""
        find = (f"[...document.querySelectorAll({json.dumps(role)})].find((each) => !each.disabled && "
                f"[each.textContent.trim(), each.getAttribute('aria-label')].includes({json.dumps(name)}))")
        eventually(lambda: self.run(f"(() => {{ const found = {find}; found?.click(); return Boolean(found); }})()"), seconds,
                   f"something called {name} in the page")

    def double_click(self, name):
        """The mouse stays at the button's place, whatever the page shows there after the first click."""
        middle = (f"((button) => {{ button.scrollIntoView({{block: 'center'}}); const box = button.getBoundingClientRect(); "
                  "return {x: box.x + box.width / 2, y: box.y + box.height / 2}; })"
                  f"([...document.querySelectorAll('button:enabled')].find((each) => each.textContent === {json.dumps(name)}))")
        place = eventually(lambda: self.run(middle), 20, f"the button {name}")
        for count in (1, 2):
            for kind in ("mousePressed", "mouseReleased"):
                self.call("Input.dispatchMouseEvent", type=kind, button="left", clickCount=count, **place)

    def reload(self):
        self.run("window.isOld = true; location.reload()")
        eventually(lambda: self.run("!window.isOld && document.readyState === 'complete'"), 20, "the reloaded page")

    def type(self, text):
        """Into what has the focus; a line's end is the key Enter."""
        for index, line in enumerate(text.split("\n")):
            if index:
                for kind, more in (("keyDown", {"text": "\r"}), ("keyUp", {})):
                    self.call("Input.dispatchKeyEvent", type=kind, key="Enter", code="Enter", windowsVirtualKeyCode=13, **more)
            if line:
                self.call("Input.insertText", text=line)

    def press(self, *keys):
        """Each is a character or the name of a key, and may begin with "Ctrl-"."""
        for each in keys:
            key = each.removeprefix("Ctrl-")
            code = {"Enter": 13, "Escape": 27}.get(key, 0)
            text = "\r" if each == "Enter" else each if len(each) == 1 else ""
            for kind, more in (("keyDown", {"text": text}), ("keyUp", {})):
                self.call("Input.dispatchKeyEvent", type=kind, key=key, modifiers=2 * (key != each), windowsVirtualKeyCode=code,
                          **more)

    def save_downloads_in(self, folder):
        self._browser.call("Browser.setDownloadBehavior", behavior="allow", downloadPath=folder, browserContextId=self._context)

    def problems(self):
        """Errors in the page, and what its content security policy has refused; not what a server has answered."""
        out = []
        for event in self._browser.events:
            if event.get("sessionId") != self._session:
                continue
            if event["method"] == "Runtime.exceptionThrown":
                out.append(event["params"]["exceptionDetails"])
            entry = event["params"].get("entry", {})
            if event["method"] == "Log.entryAdded" and entry["level"] == "error" and entry["source"] != "network":
                out.append(entry["text"])
        return out

    def picture(self, path, **options):
        shot = self.call("Page.captureScreenshot", **{"format": "png", **options})
        with open(path, "wb") as out:
            out.write(base64.b64decode(shot["data"]))

    def close(self):
        self._browser.call("Target.disposeBrowserContext", browserContextId=self._context)
