# SELinux in enforcing mode with Debian 13's reference policy, whose own runc and iptables have domains of their own.
# shellcheck shell=bash disable=SC2154

apt_install selinux-policy-default policycoreutils runc iptables
sed -i 's/^SELINUX=.*/SELINUX=enforcing/' "$root/etc/selinux/config"
echo security=selinux > "$folder/cmdline"

# Without KVM, semodule would take ten minutes on the machine. Its result is kept in /root, and the stock policy is put back.
policy=$(echo "$root"/etc/selinux/default/policy/policy.*)
cp "$policy" "$root/root/stock-policy"
cp "$here/../../packaging/mk.cil" "$root/root/"
chroot "$root" semodule -n -i /root/mk.cil
cp "$policy" "$root/root/policy-with-mk"
cp "$root/root/stock-policy" "$policy"

chroot "$root" setfiles -F /etc/selinux/default/contexts/files/file_contexts /
# systemd may not run a file of root's home directory.
python3 -c 'import os, sys; os.setxattr(sys.argv[1], "security.selinux", b"system_u:object_r:initrc_exec_t:s0")' "$root/root/shell"
