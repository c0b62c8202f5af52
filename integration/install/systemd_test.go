package install

// This file runs the deb under a real systemd, so the restrictions of the units apply.

import (
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// debian is a container with systemd.
type debian struct{ *operator }

func bootDebian(t *testing.T) debian {
	t.Helper()
	d := debian{newOperator(t)}
	d.rig.BootDebian(t, "debian")
	d.showOnFailure("docker logs debian 2>&1; docker exec debian journalctl --no-pager --lines 60")
	d.awaitInside("systemctl is-active multi-user.target")
	return d
}

// inside runs a script in the container. The script must succeed, and have no single quote.
func (d debian) inside(script string) string {
	d.t.Helper()
	return d.sh("docker exec debian sh -ec '" + script + "'")
}

// awaitInside repeats such a script until it succeeds.
func (d debian) awaitInside(script string) string {
	d.t.Helper()
	return d.retry("docker exec debian sh -ec '" + script + "'")
}

// servicePID returns the id of the service's process, or "0".
func (d debian) servicePID() string {
	return d.inside("systemctl show --value --property MainPID yakt")
}

func TestDebLivesUnderSystemd(t *testing.T) {
	tier.Soak(t, "packages")
	d := bootDebian(t)
	d.sh("docker cp " + artifact(t, platform+".deb") + " debian:/tmp/yakt.deb")

	d.inside("apt-get install --yes /tmp/yakt.deb")
	if pid := d.servicePID(); pid != "0" {
		t.Fatalf("the installation has started the service as process %s", pid)
	}

	// The service begins with the previous release's program, which the upgrade replaces.
	d.sh("docker cp " + harness.BinaryOf(t, harness.PreviousRelease()) + " debian:/usr/bin/yakt")
	// systemctl returns when the controller is ready, so the next command needs no wait.
	d.inside("echo YAKT_OPTS=--dummy-brokers=3 >>/etc/default/yakt; systemctl enable --now yakt; yakt topics create orders")

	first := d.servicePID()
	mustContain(t, d.inside("apt-get install --yes --reinstall /tmp/yakt.deb"), "still runs the previous version")
	if pid := d.servicePID(); pid != first {
		t.Errorf("the upgrade has replaced process %s by %s", first, pid)
	}
	d.inside("systemctl restart yakt; yakt topics describe orders")
	upgraded := d.servicePID()
	checkVersion(t, d.inside("setpriv --reuid yakt --regid yakt --clear-groups /proc/"+upgraded+"/exe --version"))
	d.checkRestrictions(upgraded)

	d.inside("kill -KILL " + upgraded)
	d.awaitInside("test $(systemctl show --value --property NRestarts yakt) = 1; systemctl is-active yakt; yakt topics describe orders")

	d.checkBackupTimer()

	d.sh("docker restart --time 120 debian")
	d.awaitInside("systemctl is-active yakt; systemctl is-active yakt-backup.timer; yakt topics describe orders")

	d.inside("apt-get purge --yes yakt; test -n \"$(ls /var/lib/yakt)\"")
	if pid := d.servicePID(); pid != "0" {
		t.Errorf("process %s still runs after the removal", pid)
	}
}

// checkRestrictions checks that systemd has confined the service. In some containers it silently leaves that out, and the
// test would then prove nothing about the restrictions.
func (d debian) checkRestrictions(pid string) {
	d.t.Helper()
	status := strings.Join(strings.Fields(d.inside("cat /proc/"+pid+"/status")), " ")
	mustContain(d.t, status, "NoNewPrivs: 1", "Seccomp: 2", "CapBnd: 0000000000000000")
	if options := d.inside("findmnt --task " + pid + " --noheadings --output VFS-OPTIONS /"); !strings.HasPrefix(options, "ro") {
		d.t.Errorf("the service sees the root file system with the options %s", options)
	}
}

// checkBackupTimer lets the timer start a backup, and restores that.
func (d debian) checkBackupTimer() {
	d.t.Helper()
	// The timer is persistent. If its last run seems long ago, it makes up for it as soon as the random delay allows.
	d.inside(`mkdir -p /etc/systemd/system/yakt-backup.timer.d /var/lib/systemd/timers
		printf "[Timer]\nRandomizedDelaySec=0\n" >/etc/systemd/system/yakt-backup.timer.d/now.conf
		touch --date "3 days ago" /var/lib/systemd/timers/stamp-yakt-backup.timer
		systemctl daemon-reload
		systemctl enable --now yakt-backup.timer`)
	d.awaitInside("test $(systemctl show --value --property ActiveState yakt-backup) = inactive; ls /var/lib/yakt-backups/*")

	d.inside("yakt restore /var/lib/yakt-backups/* --data-dir /tmp/restored --node-id 1 --yes")
	mustContain(d.t, d.inside("yakt dump /tmp/restored"), `"orders"`)
}
