#!/bin/sh
# A removal stops the service, and an upgrade does not. For a removal, dpkg passes "remove" and rpm "0".
set -e
case $1 in
remove | 0)
  if [ -d /run/systemd/system ]; then
    systemctl disable --now yakt.service yakt-backup.timer || true
  fi
  ;;
esac
