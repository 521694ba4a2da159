#!/usr/bin/env python3
"""Builds and publishes the release of a tag on GitHub. packaging/README.md describes the steps.

The environment names the rest, as GitHub Actions sets it: GITHUB_REPOSITORY (OWNER/NAME), and optionally GITHUB_SERVER_URL and
GITHUB_API_URL. "upload" also reads GITHUB_TOKEN and GITHUB_ACTOR, MK_IMAGE_REPOSITORY (ghcr.io/OWNER/NAME), and
MK_SIGNING_KEY_PEM, a private key with which it signs the checksums.
"""

import argparse
import hashlib
import json
import math
import os
import re
import subprocess
import sys
import tempfile
import time
import urllib.parse
from pathlib import Path

from github_releases import GitHubReleases, Release, TemporaryFailure
from image_repository import ImageRepository

ROOT = Path(__file__).resolve().parents[1]
ARCHITECTURES = ("amd64", "arm64", "arm")
ATTEMPTS = 3


def variable(name: str, default: str = "") -> str:
    return os.environ.get(name) or default or sys.exit(f"{name} is not set")


def git(*words: str) -> str:
    return subprocess.run(["git", *words], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


def numbers(tag: str) -> tuple[float, ...]:
    """Orders releases as src/api/upgrade_plan.cc does. The result is empty for any other tag."""
    found = re.fullmatch(r"v(\d+)\.(\d+)\.(\d+)\+mk\.(\d+)(?:-rc\.(\d+))?", tag)
    return tuple(int(each) if each else math.inf for each in found.groups()) if found else ()


def is_prerelease(tag: str) -> bool:
    return "-rc." in tag


def is_stable(tag: str, releases: list[Release]) -> bool:
    """Whether the channel belongs to this tag. A release that was marked as a pre-release is withdrawn."""
    if is_prerelease(tag) or any(each.tag_name == tag and each.prerelease for each in releases):
        return False
    return all(numbers(each.tag_name) <= numbers(tag) for each in releases if not each.draft and not each.prerelease)


def releases_url() -> str:
    return f"{variable('GITHUB_SERVER_URL', 'https://github.com')}/{variable('GITHUB_REPOSITORY')}/releases"


def download_url(tag: str) -> str:
    return f"{releases_url()}/download/{urllib.parse.quote(tag)}"


def check_tag(tag: str) -> None:
    if not numbers(tag):
        sys.exit(f"the tag {tag} is not of the form v1.37.3+mk.2 or v1.37.3+mk.2-rc.1")
    if f'kVersion = "{tag}";' not in (ROOT / "include/mk/base/version.h").read_text(encoding="utf-8"):
        sys.exit(f"the tag {tag} is not the version in include/mk/base/version.h")
    if tag not in git("tag", "--points-at", "HEAD").split():
        sys.exit(f"the tag {tag} does not name the commit that is checked out")
    if git("status", "--porcelain"):
        sys.exit("the checkout has changes that are in no commit")


def checked_files(folder: Path, tag: str) -> list[Path]:
    """The files that sha256sums lists, and that file itself."""
    if json.loads((folder / "release.json").read_bytes()) != {"version": tag, "url": download_url(tag)}:
        sys.exit(f"{folder} was not built as {tag} for {download_url(tag)}")
    sums = {name: digest for digest, name in map(str.split, (folder / "sha256sums").read_text(encoding="ascii").splitlines())}
    for name in (pattern.format(each) for each in ARCHITECTURES for pattern in ("mk-linux-{}", "mk-image-{}.tar")):
        if name not in sums:
            sys.exit(f"{folder} lacks {name}")
    for name, digest in sums.items():
        if hashlib.sha256((folder / name).read_bytes()).hexdigest() != digest:
            sys.exit(f"{folder / name} does not have the checksum in sha256sums")
    return [folder / name for name in (*sums, "sha256sums")]


def signatures(folder: Path) -> list[Path]:
    signature = folder / "sha256sums.sig"
    if key := os.environ.pop("MK_SIGNING_KEY_PEM", ""):
        subprocess.run(["openssl", "dgst", "-sha256", "-sign", "/dev/stdin", "-out", signature, folder / "sha256sums"],
                       input=key.encode(), check=True)
    if signature.exists():
        return [signature]
    print("the checksums are not signed, because MK_SIGNING_KEY_PEM is not set")
    return []


def notes(tag: str, image: str) -> str:
    return (f"Built from commit {git('rev-parse', 'HEAD')}. Read docs/upgrade.md before you upgrade.\n\n"
            f"    curl -sfL {download_url(tag)}/install.sh | sh -\n\nThe container image is `{image}`.\n")


def publish(github: GitHubReleases, images: ImageRepository, tag: str, files: list[Path]) -> None:
    """The release becomes visible in one step, when it is whole. Running this again completes an interrupted run."""
    image_tag = tag.replace("+", "-")
    earlier = [each for each in github.all() if each.tag_name == tag]
    if any(not each.draft for each in earlier):
        print(f"{tag} is published already, and its files stay as they are")
    else:
        for draft in earlier:
            github.delete(draft)
        draft = github.create_draft(tag, notes(tag, f"{images.name}:{image_tag}"), is_prerelease(tag))
        for file in files:
            print(f"uploading {file.name}", flush=True)
            github.upload(draft, file)
        images.push([file for file in files if file.match("mk-image-*.tar")], image_tag)
        github.publish(draft, latest=is_stable(tag, github.all()))
        print(f"published {download_url(tag)}")
    if is_stable(tag, github.all()):
        for name in ("stable", "latest"):
            images.add_tag(image_tag, name)
        print(f"the stable channel {releases_url()}/latest/download names {tag}")
    else:
        print("the stable channel stays where it is")


def upload(tag: str, folder: Path) -> None:
    repository, token = variable("GITHUB_REPOSITORY"), variable("GITHUB_TOKEN")
    files = checked_files(folder, tag) + signatures(folder)
    github = GitHubReleases(variable("GITHUB_API_URL", "https://api.github.com"), repository, token)
    with tempfile.TemporaryDirectory() as work:
        name = variable("MK_IMAGE_REPOSITORY", "ghcr.io/" + repository.lower())
        images = ImageRepository(name, variable("GITHUB_ACTOR"), token, Path(work))
        for attempt in range(ATTEMPTS):
            time.sleep(attempt ** 2)
            try:
                return publish(github, images, tag, files)
            except (TemporaryFailure, subprocess.CalledProcessError) as error:
                print(f"attempt {attempt + 1} of {ATTEMPTS} failed: {error}", file=sys.stderr)
    sys.exit(f"the publication of {tag} is not complete; run this command again")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("action", choices=("build", "upload"))
    parser.add_argument("tag")
    parser.add_argument("--folder", type=Path, help="of the release's files; build/releases/TAG")
    arguments = parser.parse_args()
    folder = (arguments.folder or ROOT / "build" / "releases" / arguments.tag).resolve()
    check_tag(arguments.tag)
    if arguments.action == "build":
        subprocess.run([ROOT / "packaging/build.sh", download_url(arguments.tag), folder], check=True)
    else:
        upload(arguments.tag, folder)


if __name__ == "__main__":
    try:
        main()
    except (OSError, subprocess.CalledProcessError) as failure:
        sys.exit(str(failure))
