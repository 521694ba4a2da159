#!/usr/bin/env bash
# packaging/deb.sh FOLDER ARCHITECTURE (amd64, arm64, arm): a package for Debian and what descends from it, of the files of a
# release in FOLDER, into FOLDER.
set -euo pipefail
cd "$(dirname "$0")/.."
source packaging/package_tree.sh

folder=$(realpath "$1")
architecture=$2
version=$(package_version)
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
lay_out "$folder" "$architecture" "$tree"
mkdir "$tree/DEBIAN"

cat > "$tree/DEBIAN/control" << END
Package: mk
Version: $(sortable_version)
Architecture: ${architecture/%arm/armhf}
Maintainer: ${DEBFULLNAME:-mk} <${DEBEMAIL:-root@localhost}>
Installed-Size: $(find "$tree/usr" -type f -printf '%s\n' | awk '{ kib += int(($1 + 1023) / 1024) } END { print kib }')
Section: admin
Priority: optional
Recommends: ca-certificates, kmod
Suggests: restic, lego
Description: Kubernetes cluster in one executable
 A server and node of a cluster, with the OCI runtime and the iptables that they use where the machine has none.
END

cat > "$tree/DEBIAN/preinst" << END
#!/bin/sh
set -e
$(refuse_script_installation)
END

cat > "$tree/DEBIAN/postinst" << END
#!/bin/sh
set -e
[ "\$1" = configure ] || exit 0
$(prepare_host)
[ -n "\$2" ] || ! command -v systemctl > /dev/null || systemctl -q enable mk
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload
$(stop_before_closing_ports)
if [ ! -x /usr/sbin/policy-rc.d ] || /usr/sbin/policy-rc.d mk restart; then systemctl restart --no-block mk; fi
END

cat > "$tree/DEBIAN/prerm" << END
#!/bin/sh
set -e
[ "\$1" = remove ] || exit 0
$(stop_service_and_pods)
END

cat > "$tree/DEBIAN/postrm" << END
#!/bin/sh
set -e
$(sed -n '/^# purge DATA_DIRECTORY/,/^)$/p' packaging/install.sh)
[ ! -d /run/systemd/system ] || systemctl daemon-reload
[ "\$1" = purge ] || exit 0
rm -f /etc/systemd/system/multi-user.target.wants/mk.service
purge /var/lib/mk
echo "mk: a data directory other than /var/lib/mk is not deleted, and still holds the cluster's keys and Secrets"
END
chmod 755 "$tree"/DEBIAN/{preinst,postinst,prerm,postrm} "$tree"
set_times "$tree"
dpkg-deb --root-owner-group --build "$tree" "$folder/mk_${version}_${architecture/%arm/armhf}.deb" > /dev/null
