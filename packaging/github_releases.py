"""The part of GitHub's REST API that publishes the releases of one repository."""

import dataclasses
import http.client
import itertools
import json
import urllib.error
import urllib.parse
import urllib.request
from pathlib import Path
from typing import Any

TIMEOUT_SECONDS = 300


class TemporaryFailure(Exception):
    """Another attempt may succeed."""


@dataclasses.dataclass(frozen=True)
class Release:
    id: int
    tag_name: str
    draft: bool
    prerelease: bool
    upload_url: str

    @staticmethod
    def of(fields: dict[str, Any]) -> "Release":
        return Release(*(fields[each.name] for each in dataclasses.fields(Release)))


class GitHubReleases:
    def __init__(self, api_url: str, repository: str, token: str) -> None:
        self._url = f"{api_url}/repos/{repository}/releases"
        self._token = token

    def all(self) -> list[Release]:
        """Drafts too, which the API does not find by their tag."""
        pages = (self._call("GET", f"{self._url}?per_page=100&page={page}") for page in itertools.count(1))
        return [Release.of(each) for page in itertools.takewhile(bool, pages) for each in page]

    def create_draft(self, tag: str, notes: str, prerelease: bool) -> Release:
        fields = {"tag_name": tag, "name": tag, "body": notes, "draft": True, "prerelease": prerelease}
        return Release.of(self._call("POST", self._url, json.dumps(fields).encode()))

    def delete(self, release: Release) -> None:
        self._call("DELETE", f"{self._url}/{release.id}")

    def upload(self, release: Release, file: Path) -> None:
        content = file.read_bytes()
        url = f"{release.upload_url.partition('{')[0]}?name={urllib.parse.quote(file.name)}"
        asset = self._call("POST", url, content, "application/octet-stream")
        if (asset["name"], asset["size"]) != (file.name, len(content)):
            raise SystemExit(f"GitHub stored {file.name} of {len(content)} bytes as {asset['name']} of {asset['size']} bytes")

    def publish(self, release: Release, latest: bool) -> None:
        fields = {"tag_name": release.tag_name, "draft": False, "make_latest": "true" if latest else "false"}
        self._call("PATCH", f"{self._url}/{release.id}", json.dumps(fields).encode())

    def _call(self, method: str, url: str, body: bytes | None = None, content_type: str = "application/json") -> Any:
        headers = {"Accept": "application/vnd.github+json", "X-GitHub-Api-Version": "2022-11-28", "Content-Type": content_type}
        request = urllib.request.Request(url, body, headers, method=method)
        request.add_unredirected_header("Authorization", "Bearer " + self._token)
        try:
            with urllib.request.urlopen(request, timeout=TIMEOUT_SECONDS) as answer:
                return json.loads(answer.read() or "null")
        except urllib.error.HTTPError as error:
            message = f"{method} {url}: {error.code} {error.read(500).decode(errors='replace')}"
            raise (TemporaryFailure if error.code >= 500 or error.code == 429 else SystemExit)(message) from None
        except (OSError, http.client.HTTPException) as error:
            raise TemporaryFailure(f"{method} {url}: {error}") from None
