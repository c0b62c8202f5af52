#!/bin/sh
# This neither starts nor restarts the service. A first start with the default settings would create a
# cluster, and automatic upgrades could restart all controllers of a quorum at the same time.
set -e
[ -e /var/lib/yakt ] || install -d -o yakt -g yakt -m 0700 /var/lib/yakt
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload || true
  if systemctl is-active --quiet yakt.service; then
    echo "yakt.service still runs the previous version. Restart one controller at a time: systemctl restart yakt"
  fi
fi
