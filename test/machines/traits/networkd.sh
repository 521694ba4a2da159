# systemd-networkd with the default file of Yocto, and with a file that matches every other interface.
# shellcheck shell=bash disable=SC2154
printf 'auto lo\niface lo inet loopback\n' > "$root/etc/network/interfaces"
printf '[Match]\nType=ether\nName=!veth*\n[Network]\nDHCP=ipv4\n' > "$root/etc/systemd/network/80-wired.network"
printf '[Match]\nName=!lo\n[Network]\nDHCP=ipv4\n' > "$root/etc/systemd/network/90-all.network"
chroot "$root" systemctl enable systemd-networkd.service systemd-networkd-wait-online.service
sed -i 's/^After=.*/After=network-online.target\nWants=network-online.target/' "$root/etc/systemd/system/shell.service"
