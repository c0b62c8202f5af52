#!/bin/sh
# The files of the package need the group, so it comes first.
set -e
getent group yakt >/dev/null || groupadd --system yakt
getent passwd yakt >/dev/null ||
  useradd --system --gid yakt --no-create-home --home-dir /var/lib/yakt --shell /usr/sbin/nologin \
    --comment 'YAKt controller' yakt
