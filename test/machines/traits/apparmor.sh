# Debian 13's AppArmor 4, which gives /usr/bin/crun a profile, and that crun.
# shellcheck shell=bash

apt_install apparmor crun
