# ufw, nftables, Docker, dhcpcd and ConnMan. They are installed but off; neighbor_steps.py starts them one by one.
# shellcheck shell=bash disable=SC2154
apt_install ufw nftables docker.io dhcpcd connman
chroot "$root" systemctl disable docker.service docker.socket containerd.service dhcpcd.service connman.service \
  connman-wait-online.service nftables.service
