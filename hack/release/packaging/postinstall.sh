#!/bin/sh
# An upgrade does not restart the service, because a restart briefly removes the VIPs.
if [ -z "${DPKG_ROOT:-}" ] && [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
fi
