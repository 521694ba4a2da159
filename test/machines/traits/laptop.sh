# A developer's computer: Docker, Podman and what rootless containers need. The user "dev" has subordinate ids, is in the group
# docker and has no sudo.
# shellcheck shell=bash disable=SC2154
apt_install docker.io docker-cli docker-compose podman uidmap passt slirp4netns dbus-user-session libpam-systemd
chroot "$root" useradd --create-home --shell /bin/bash --groups docker dev
