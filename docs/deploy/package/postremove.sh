#!/bin/sh
# Even a purge keeps /var/lib/yakt, and the user who owns it.
set -e
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload || true
fi
