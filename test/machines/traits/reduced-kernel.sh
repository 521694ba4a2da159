# A kernel without the optional features that Jetson and Rockchip boards lack, and the legacy iptables that their systems have.
# shellcheck shell=bash disable=SC2154

"$here/reduced_kernel.sh" "${folder%/*}/reduced-linux"
cp "${folder%/*}/reduced-linux/vmlinuz" "$folder/vmlinuz"
apt_install iptables runc  # Debian 12's crun cannot run without CONFIG_USER_NS
chroot "$root" update-alternatives --set iptables /usr/sbin/iptables-legacy
