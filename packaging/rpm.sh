#!/usr/bin/env bash
# packaging/rpm.sh FOLDER ARCHITECTURE [RELEASE]: an RPM of the files of a release in FOLDER, into FOLDER. ARCHITECTURE is amd64,
# arm64 or arm. RELEASE (1) tells packages of one version apart.
set -euo pipefail
cd "$(dirname "$0")/.."
source packaging/package_tree.sh

folder=$(realpath "$1")
case $2 in
  amd64) target=x86_64 ;;
  arm64) target=aarch64 ;;
  arm) target=armv7hl ;;
  *) echo "$0: there is no RPM for $2" >&2; exit 2 ;;
esac
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
lay_out "$folder" "$2" "$work/tree"
set_times "$work/tree"

# A scriptlet's first argument is the number of versions that will be installed afterwards. rpm expands each single "%".
cat > "$work/mk.spec" << END
Name: mk
Version: $(sortable_version)
Release: ${3:-1}
Summary: Kubernetes cluster in one executable
License: Apache-2.0
AutoReqProv: no
Recommends: ca-certificates, kmod, (kernel-modules-extra if redhat-release >= 10)
Suggests: restic
Suggests: lego

%description
A server and node of a cluster, with the OCI runtime and the iptables that they use where the machine has none.

%install
cp -a "$work/tree/." %{buildroot}

%files
/usr/bin/mk
/usr/lib/mk
/usr/lib/systemd/system/*
/usr/share/selinux/packages/mk.cil
%doc /usr/share/man/man1/mk.1.gz

%pre
$(refuse_script_installation | sed 's/%/%%/g')

%post
$(prepare_host | sed 's/%/%%/g')
[ "\$1" -gt 1 ] || ! command -v systemctl > /dev/null || systemctl -q enable mk
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload
$(stop_before_closing_ports | sed 's/%/%%/g')
systemctl restart --no-block mk

%preun
[ "\$1" -eq 0 ] || exit 0
! command -v systemctl > /dev/null || systemctl -q disable mk
$(stop_service_and_pods | sed 's/%/%%/g')

%postun
[ ! -d /run/systemd/system ] || systemctl daemon-reload
[ "\$1" -gt 0 ] || echo "the cluster's state stays in its data directory (/var/lib/mk) and in /etc/mk"
END
# The programs go in as the release has them, unstripped by rpm. Every rpm reads gzip.
rpmbuild -bb --quiet --target "$target-linux" --define "_topdir $work" --define "_rpmdir $folder" \
  --define "_rpmfilename mk-$(package_version)-%%{RELEASE}.%%{ARCH}.rpm" --define '__os_install_post %{nil}' \
  --define 'use_source_date_epoch_as_buildtime 1' --define 'clamp_mtime_to_source_date_epoch 1' \
  --define '_build_id_links none' --define '_binary_payload w6.gzdio' --define '_buildhost localhost' "$work/mk.spec" > /dev/null
