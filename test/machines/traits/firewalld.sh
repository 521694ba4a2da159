# firewalld with its default zone, and NetworkManager on the network card, as on RHEL and Fedora.
# shellcheck shell=bash disable=SC2154
apt_install firewalld network-manager
printf 'auto lo\niface lo inet loopback\n' > "$root/etc/network/interfaces"
# The operator has opened the guestbook's node port, and nothing else.
chroot "$root" firewall-offline-cmd --add-port=30080/tcp
sed -i 's/^After=.*/After=network-online.target\nWants=network-online.target/' "$root/etc/systemd/system/shell.service"
