"""A mock of GitHub's releases of one repository: the API that publishes them, and the URLs that download them."""

import dataclasses
import http.server
import itertools
import json
import re
import threading
import urllib.parse

REPOSITORY = "Shop/mk"
TOKEN = "the-workflow's-token"
PAGE_SIZE = 2  # so that a few releases need several pages


@dataclasses.dataclass
class Release:
    id: int
    tag_name: str
    draft: bool = False
    prerelease: bool = False
    files: dict = dataclasses.field(default_factory=dict)


class GitHub(http.server.ThreadingHTTPServer):
    def __init__(self, test, address="127.0.0.1"):
        """Listens on `address` until `test` ends."""
        super().__init__((address, 0), _Handler)
        self.url = f"http://{address}:{self.server_address[1]}"
        self.releases_url = f"{self.url}/{REPOSITORY}/releases"
        self.releases, self.latest, self.ids = [], None, itertools.count(1)
        self.failing_uploads = {}  # name of a file: how many of its uploads fail
        self.portal = None  # a page that answers every GET
        threading.Thread(target=self.serve_forever, daemon=True).start()
        test.addCleanup(self.server_close)
        test.addCleanup(self.shutdown)

    def add(self, tag, files):
        """A published release, which becomes the latest."""
        self.latest = Release(next(self.ids), tag, files=files)
        self.releases.insert(0, self.latest)
        return self.latest

    def download_url(self, tag):
        return f"{self.releases_url}/download/{urllib.parse.quote(tag)}"


class _Handler(http.server.BaseHTTPRequestHandler):
    def answer(self, status, body=b"", **headers):
        body = body if isinstance(body, bytes) else json.dumps(body).encode()
        self.send_response(status)
        for name, value in {**headers, "Content-Length": len(body)}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def serve(self):
        url = urllib.parse.urlsplit(self.path)
        path, query = urllib.parse.unquote(url.path), dict(urllib.parse.parse_qsl(url.query))
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.server.portal:
            self.answer(200, self.server.portal)
        elif not (found := re.fullmatch(f"/(?:api|uploads)/repos/{REPOSITORY}/releases(?:/(\\d+))?(/assets)?", path)):
            self.download(path)
        elif self.headers["Authorization"] != "Bearer " + TOKEN:
            self.answer(401, {"message": "Bad credentials"})
        elif not found[1]:
            self.collection(query, body)
        else:
            [release] = [each for each in self.server.releases if each.id == int(found[1])]
            self.upload(release, query["name"], body) if found[2] else self.change(release, body)

    do_GET = do_POST = do_PATCH = do_DELETE = serve

    def download(self, path):
        github = self.server
        published = {each.tag_name: each for each in github.releases if not each.draft}
        if (found := re.fullmatch(f"/{REPOSITORY}/releases/latest/download/(.+)", path)) and github.latest:
            self.answer(302, Location=f"{github.download_url(github.latest.tag_name)}/{urllib.parse.quote(found[1])}")
        elif (found := re.fullmatch(f"/({REPOSITORY}/releases/download|objects)/(.+)/(.+)", path)) and \
                found[2] in published and found[3] in published[found[2]].files:
            if found[1] == "objects":
                self.answer(200, published[found[2]].files[found[3]])
            else:
                self.answer(302, Location=urllib.parse.quote(f"/objects/{found[2]}/{found[3]}") + "?signature=1")
        else:
            self.answer(404, b"Not Found")

    def describe(self, release):
        return {"id": release.id, "tag_name": release.tag_name, "draft": release.draft, "prerelease": release.prerelease,
                "upload_url": f"{self.server.url}/uploads/repos/{REPOSITORY}/releases/{release.id}/assets{{?name,label}}"}

    def collection(self, query, body):
        if self.command == "GET":
            first = (int(query.get("page", 1)) - 1) * PAGE_SIZE
            return self.answer(200, [self.describe(each) for each in self.server.releases[first:first + PAGE_SIZE]])
        fields = json.loads(body)
        self.server.releases.insert(0, Release(next(self.server.ids), fields["tag_name"]))
        self.update(self.server.releases[0], fields)
        return self.answer(201, self.describe(self.server.releases[0]))

    def update(self, release, fields):
        release.draft, release.prerelease = fields.get("draft", release.draft), fields.get("prerelease", release.prerelease)
        if not release.draft and not release.prerelease and fields.get("make_latest", "true") == "true":
            self.server.latest = release

    def change(self, release, body):
        if self.command == "DELETE":
            self.server.releases.remove(release)
            return self.answer(204)
        self.update(release, json.loads(body))
        return self.answer(200, self.describe(release))

    def upload(self, release, name, body):
        name = re.sub(r"[^\w.+-]", ".", name)
        if name in release.files:
            return self.answer(422, {"message": "Validation Failed"})
        if self.server.failing_uploads.get(name):
            self.server.failing_uploads[name] -= 1
            release.files[name] = b""  # GitHub keeps an empty asset after such a failure
            return self.answer(502, {"message": "Server Error"})
        release.files[name] = body
        return self.answer(201, {"name": name, "size": len(body), "state": "uploaded"})

    def log_message(self, *_):
        pass
