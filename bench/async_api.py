"""A small client of the API, light enough to leave the processors to the servers."""

import asyncio
import json
import re
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable

PORT = 6443
BROKEN = (OSError, asyncio.IncompleteReadError)
TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
TLS.check_hostname, TLS.verify_mode = False, ssl.CERT_NONE  # the servers are on the loopback of the run's own namespace


class Connection:
    """One kept HTTP/1.1 connection."""

    def __init__(self, token: str, headers: dict[str, str] | None = None) -> None:
        self._token, self._open = token, False
        self._headers = "".join(f"{name}: {value}\r\n" for name, value in (headers or {}).items())

    async def _send(self, method: str, path: str, body: object) -> tuple[int, int | None]:
        if not self._open:
            self._reader, self._writer = await asyncio.open_connection("127.0.0.1", PORT, ssl=TLS, limit=1 << 22)
            self._open = True
        data = b"" if body is None else json.dumps(body).encode()
        kind = "json" if method != "PATCH" else "apply-patch+yaml" if "fieldManager=" in path else "merge-patch+json"
        self._writer.write(f"{method} {path} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {self._token}\r\n"
                           f"{self._headers}Content-Type: application/{kind}\r\nContent-Length: {len(data)}\r\n\r\n".encode()
                           + data)
        head = (await self._reader.readuntil(b"\r\n\r\n")).lower()
        size = re.search(rb"content-length: (\d+)", head)
        return int(head[9:12]), int(size[1]) if size else None

    async def _chunks(self) -> AsyncIterator[bytes]:
        while size := int(await self._reader.readuntil(b"\n"), 16):
            yield (await self._reader.readexactly(size + 2))[:-2]
        await self._reader.readline()

    def close(self) -> None:
        if self._open:
            self._writer.transport.abort()
        self._open = False

    async def request(self, method: str, path: str, body: object = None, tolerated: tuple[int, ...] = ()) -> bytes:
        """Repeats a request that was throttled or met no server, for up to two minutes."""
        for _ in range(2400):
            try:
                code, size = await self._send(method, path, body)
                if size is None:
                    answer = b"".join([chunk async for chunk in self._chunks()])
                else:
                    answer = await self._reader.readexactly(size)
                if code < 300 or code in tolerated:
                    return answer
                if code not in (429, 503):
                    raise RuntimeError(f"{method} {path}: {code} {answer[:300]!r}")
            except BROKEN:
                self.close()
            await asyncio.sleep(0.05)
        raise RuntimeError(f"{method} {path}: the server does not answer")

    async def watch(self, path: str) -> AsyncIterator[bytes]:
        """The events, until the server ends the watch."""
        try:
            _, size = await self._send("GET", path, None)
            if size is not None:
                return
            rest = b""
            async for chunk in self._chunks():
                *lines, rest = (rest + chunk).split(b"\n")
                for line in lines:
                    yield line
                await asyncio.sleep(0)
        except BROKEN:
            return
        finally:
            self.close()


async def for_each(token: str, count: int, work: Callable[[Connection, int], Awaitable[object]], width: int = 16) -> None:
    """Calls `work` for 0 to count - 1, over `width` connections."""
    async def lane(first: int) -> None:
        connection = Connection(token)
        for number in range(first, count, width):
            await work(connection, number)
        connection.close()

    await asyncio.gather(*map(lane, range(width)))
