#!/usr/bin/env bash
# Builds a kernel from Debian's source that lacks the optional features which the kernels of Jetson and Rockchip boards lack.
#
#   reduced_kernel.sh FOLDER     writes FOLDER/vmlinuz and FOLDER/config; a kernel that is there already is kept
#
# The configuration starts from tinyconfig, so every feature that is not listed below is off.
# docs/reference/installation.md names those that matter to mk.
# The build takes ten to thirty minutes on one processor; MAKEFLAGS=-j8 uses more.
set -euo pipefail

MACHINE="64BIT PCI PCI_MSI ACPI X86_LOCAL_APIC PRINTK TTY SERIAL_8250 SERIAL_8250_CONSOLE BLOCK BLK_DEV VIRTIO_MENU VIRTIO_PCI
  VIRTIO_BLK NETDEVICES NET_CORE VIRTIO_NET HW_RANDOM HW_RANDOM_VIRTIO HIGH_RES_TIMERS NO_HZ_IDLE KERNEL_GZIP SLUB CMDLINE_BOOL"
SYSTEMD="MULTIUSER BINFMT_ELF BINFMT_SCRIPT DEVTMPFS DEVTMPFS_MOUNT PROC_FS PROC_SYSCTL SYSFS SHMEM TMPFS TMPFS_XATTR EXT4_FS
  EXT4_FS_SECURITY FILE_LOCKING FHANDLE INOTIFY_USER FUTEX EPOLL SIGNALFD TIMERFD EVENTFD POSIX_TIMERS ADVISE_SYSCALLS UNIX98_PTYS
  NET UNIX INET"
CONTAINERS="NAMESPACES UTS_NS IPC_NS PID_NS NET_NS SYSVIPC SECCOMP OVERLAY_FS CGROUPS CGROUP_SCHED FAIR_GROUP_SCHED CGROUP_CPUACCT
  CGROUP_DEVICE CGROUP_FREEZER"
NETWORK="VETH NETFILTER NETFILTER_ADVANCED NF_CONNTRACK NF_NAT NETFILTER_XTABLES IP_NF_IPTABLES IP_NF_FILTER IP_NF_NAT
  IP_NF_MANGLE IP_NF_TARGET_REJECT IP_NF_TARGET_MASQUERADE NETFILTER_XT_MARK NETFILTER_XT_MATCH_ADDRTYPE NETFILTER_XT_MATCH_COMMENT
  NETFILTER_XT_MATCH_CONNTRACK NETFILTER_XT_MATCH_STATISTIC NETFILTER_XT_MATCH_RECENT"

folder=$(mkdir -p "${1:?usage: $0 FOLDER}" && cd "$1" && pwd)
[ ! -e "$folder/vmlinuz" ] || exit 0
cd "$folder"
# The kernel's build needs libelf. It is unpacked here, so that the host gets no more headers.
if [ ! -d linux-source-6.1 ]; then
  apt-get download linux-source-6.1 libelf-dev libelf1
  for package in ./*.deb; do dpkg-deb -x "$package" unpacked; done
  tar -xf unpacked/usr/src/linux-source-6.1.tar.xz
  rm -r ./*.deb unpacked/usr/src
fi
libraries=$folder/unpacked/usr/lib/x86_64-linux-gnu
export HOSTCFLAGS=-I$folder/unpacked/usr/include HOSTLDFLAGS="-L$libraries -Wl,-rpath,$libraries"
cd linux-source-6.1
make -s tinyconfig > /dev/null
for option in $MACHINE $SYSTEMD $CONTAINERS $NETWORK; do scripts/config --enable "$option"; done
for option in KERNEL_XZ SLOB IPV6 ETHERNET WLAN WIRELESS VT INPUT INET_DIAG ETHTOOL_NETLINK BRIDGE_IGMP_SNOOPING BRIDGE_NETFILTER; do
  scripts/config --disable "$option"
done
# Without CONFIG_CGROUP_BPF only cgroup v1 can restrict a container's devices.
scripts/config --set-str CMDLINE systemd.unified_cgroup_hierarchy=0
make -s olddefconfig
make -s bzImage
cp .config ../config
cp arch/x86/boot/bzImage ../vmlinuz
