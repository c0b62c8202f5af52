package install

import (
	"context"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"yakt/integration/apache"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

const (
	unitFile     = "/usr/lib/systemd/system/yakt.service"
	dropIns      = "/etc/systemd/system/yakt.service.d"
	settingsFile = "/etc/yakt/controller.properties"

	// dpkgInstall also installs the manual, which the dpkg of a slim system leaves out.
	dpkgInstall = "dpkg --no-triggers --path-include='/usr/share/doc/*' --path-include='/usr/share/man/*' --install "
)

// machine is a view of this machine whose changes to the system's folders end with the test.
type machine struct{ enter []string }

func newMachine(t *testing.T) machine {
	t.Helper()
	needRoot(t)
	// systemctl only records its calls.
	const script = `mount -t tmpfs tmpfs "$1"; mount -t tmpfs tmpfs /run
		for d in etc usr var; do
			mkdir "$1/$d" "$1/$d.work"
			mount -t overlay overlay -o "lowerdir=/$d,upperdir=$1/$d,workdir=$1/$d.work" "/$d"
		done
		mkdir -p /run/systemd/system
		rm -f /usr/bin/systemctl
		printf '#!/bin/sh\necho "$@" >>/run/systemctl.log\n' >/usr/bin/systemctl; chmod +x /usr/bin/systemctl
		echo mounted; exec sleep infinity`
	cmd := command("unshare", "--mount", "--propagation", "private", "sh", "-ec", script, "sh", harness.TempDir(t))
	p := harness.StartProcess(t, "mounts", cmd)
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	if err := p.Output().WaitFor(ctx, func(text string) bool { return text == "mounted\n" }); err != nil {
		t.Fatalf("cannot mount overlays: %v", err)
	}
	return machine{[]string{"nsenter", "--mount", "--target", strconv.Itoa(cmd.Process.Pid)}}
}

func (m machine) sh(t *testing.T, script string) string {
	t.Helper()
	return run(t, "", append(m.enter, "sh", "-ec", script)...)
}

// checkUnit lets systemd judge the unit with its drop-ins.
func (m machine) checkUnit(t *testing.T) {
	t.Helper()
	if complaints := m.sh(t, "systemd-analyze verify --recursive-errors=no "+unitFile+" 2>&1"); complaints != "" {
		t.Error(complaints)
	}
	report := m.sh(t, "systemd-analyze security --offline=true --threshold=30 "+unitFile) // 3.0 of 10
	t.Log(report[strings.LastIndex(report, "\n")+1:])
}

// checkBoot lets systemd order the units. A service that waits for its quorum must hold up no target,
// and must still stop before the machine does.
func (m machine) checkBoot(t *testing.T) {
	t.Helper()
	m.sh(t, "mkdir -p /run/systemd/system/multi-user.target.wants; ln -s "+unitFile+
		" /run/systemd/system/multi-user.target.wants")
	describe := func(unit string) string {
		return m.sh(t, "SYSTEMD_LOG_LEVEL=debug systemd-analyze verify --man=no "+unit+" 2>/dev/null || true")
	}
	target := describe("multi-user.target")
	mustContain(t, target, "Wants: yakt.service")
	if strings.Contains(target, "After: yakt.service") {
		t.Error("multi-user.target waits for the service")
	}
	mustContain(t, describe("yakt.service"), "After: basic.target", "Conflicts: shutdown.target", "Before: shutdown.target")
}

// checkTimer runs the command of the backup service as its user, once more than it keeps backups.
func (m machine) checkTimer(t *testing.T) {
	t.Helper()
	const service, timer = "/usr/lib/systemd/system/yakt-backup.service", "/usr/lib/systemd/system/yakt-backup.timer"
	if complaints := m.sh(t, "systemd-analyze verify --recursive-errors=no "+service+" "+timer+" 2>&1"); complaints != "" {
		t.Error(complaints)
	}
	files := m.sh(t, `field() { sed -n "s/^$1=//p" `+service+`; }
		dir=/var/lib/$(field StateDirectory); install -d -o $(field User) -m $(field StateDirectoryMode) $dir
		for i in 1 2 3; do
			setpriv --reuid $(field User) --regid $(field Group) --init-groups env -i YAKT_BACKUPS=2 \
				sh -c "$(field ExecStart)" >&2
		done
		ls -A $dir`)
	if len(strings.Fields(files)) != 2 {
		t.Errorf("the timer has left:\n%s", files)
	}
}

// checkManual follows the links of the installed manual, and the units' pointers to it.
func (m machine) checkManual(t *testing.T) {
	t.Helper()
	m.sh(t, `for page in $(sed -n 's#^Documentation=file://##p' /usr/lib/systemd/system/yakt*); do ls "$page"; done`)
	m.sh(t, "grep -q '^.TH YAKT 1' /usr/share/man/man1/yakt.1")

	dir := harness.TempDir(t)
	m.sh(t, "cp -R /usr/share/doc/yakt/. "+dir)
	checkLinks(t, dir)
}

// startService runs the unit's command as the unit's user, and waits until it reports readiness.
func (m machine) startService(t *testing.T, addr string) *harness.Yakt {
	t.Helper()
	unit := m.sh(t, "cat "+unitFile+"; cat "+dropIns+"/*.conf || true")
	field := func(name string) string {
		all := regexp.MustCompile("(?m)^"+name+"=(.*)").FindAllStringSubmatch(unit, -1)
		return all[len(all)-1][1]
	}
	socket := filepath.Join(openDir(t), "notify")
	notices, err := net.ListenPacket("unixgram", socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { notices.Close() })
	run(t, "", "chmod", "777", socket)
	script := "umask " + field("UMask") + "\n" + m.sh(t, "cat "+strings.TrimPrefix(field("EnvironmentFile"), "-")) +
		"\nexec " + field("ExecStart")
	p := harness.StartProcess(t, "yakt.service", command(slices.Concat(m.enter, []string{
		"setpriv", "--reuid", field("User"), "--regid", field("Group"), "--init-groups", "--no-new-privs",
		"--pdeathsig", "keep", "env", "-i", "NOTIFY_SOCKET=" + socket, "sh", "-ec", script,
	})...))
	notices.SetDeadline(time.Now().Add(waitTimeout))
	for notice := make([]byte, 4096); !strings.HasPrefix(string(notice), "READY=1"); {
		if _, _, err := notices.ReadFrom(notice); err != nil {
			t.Fatalf("the service has not reported readiness: %v", err)
		}
	}
	if err := (&harness.Yakt{Addr: addr}).Ready(); err != nil {
		t.Errorf("after READY=1: %v", err)
	}
	return harness.Attach(t, p, addr, "/var/lib/yakt")
}

// checkPackage takes a package through its life. Each argument is a shell command.
func checkPackage(t *testing.T, install, upgrade, remove string) {
	m := newMachine(t)
	m.sh(t, install)
	checkVersion(t, m.sh(t, "yakt --version"))
	const modes = "root:yakt 640\nyakt:yakt 700"
	if got := m.sh(t, "stat -c '%U:%G %a' "+settingsFile+" /var/lib/yakt"); got != modes {
		t.Errorf("settings and data have\n%s\nwant\n%s", got, modes)
	}
	m.checkUnit(t)
	m.checkBoot(t)
	m.checkManual(t)

	addr := harness.FreeAddr(t)
	m.sh(t, "sed -i s/127.0.0.1:5010/"+addr+"/ "+settingsFile)
	y := m.startService(t, addr)
	checkBroker(t, y)
	m.checkTimer(t)
	y.Stop(t)

	const listData = "find /var/lib/yakt -printf '%p %u %m %T@\n' -type f -exec cksum {} ';' | sort"
	data := m.sh(t, listData)
	m.sh(t, upgrade)
	mustContain(t, m.sh(t, "cat "+settingsFile), addr)
	if calls := m.sh(t, "cat /run/systemctl.log"); regexp.MustCompile("start|stop|able").MatchString(calls) {
		t.Errorf("installation and upgrade must leave the service alone, but called systemctl with:\n%s", calls)
	}
	m.sh(t, remove+"; test ! -e /usr/bin/yakt")
	mustContain(t, m.sh(t, "cat /run/systemctl.log"), "disable --now yakt.service yakt-backup.timer")
	if after := m.sh(t, listData); after != data {
		t.Errorf("the data was\n%s\nand is\n%s", data, after)
	}

	m.sh(t, install+"; sed -i s/127.0.0.1:5010/"+addr+"/ "+settingsFile)
	if _, ok := m.startService(t, addr).MustMetadata(t).Topic("served-by-101"); !ok {
		t.Error("the topic is gone after a new installation")
	}
}

func TestDebServesABrokerAndKeepsItsData(t *testing.T) {
	tier.Soak(t, "packages")
	install := dpkgInstall + artifact(t, platform+".deb")
	checkPackage(t, install, install, "dpkg --no-triggers --purge yakt")
}

func TestRPMServesABrokerAndKeepsItsData(t *testing.T) {
	tier.Soak(t, "packages")
	// Debian's rpm knows none of the installed packages, and keeps its database in the home directory.
	const rpm = "rpm --dbpath /var/lib/rpm --nodeps "
	file := artifact(t, platform+".rpm")
	checkPackage(t, rpm+"--install "+file, rpm+"--upgrade --replacepkgs "+file, rpm+"--erase yakt")
}

func TestDropInTakesOverAsKafkasUser(t *testing.T) {
	tier.Soak(t, "packages")
	m := newMachine(t)
	m.sh(t, dpkgInstall+artifact(t, platform+".deb"))
	old := apache.Apache{Version: apache.Current, Voters: 1}.Start(t)
	old.WaitInSync(t)
	if err := old.Process(0).Stop(waitTimeout); err != nil && !strings.Contains(err.Error(), "exit status 143") {
		t.Fatal(err)
	}
	properties := filepath.Join(filepath.Dir(old.Dirs[0]), "controller.properties")

	m.sh(t, `getent passwd kafka || useradd --system --user-group kafka
		rm -rf /var/lib/kafka; mkdir -p /etc/kafka
		cp -a `+old.Dirs[0]+` /var/lib/kafka
		sed 's#^log.dirs=.*#log.dirs=/var/lib/kafka#' `+properties+` >/etc/kafka/controller.properties
		chown -R kafka: /var/lib/kafka /etc/kafka; chmod -R go= /var/lib/kafka /etc/kafka
		install -D -m 644 /usr/share/doc/yakt/deploy/take-over.conf `+dropIns+`/take-over.conf`)
	m.checkUnit(t)
	if y := m.startService(t, old.Addrs[0]); y.ClusterID != old.ClusterID {
		t.Errorf("the service runs the cluster %s instead of Apache's", y.ClusterID)
	}
	if strays := m.sh(t, "find /var/lib/kafka ! -user kafka; find /var/lib/yakt -mindepth 1"); strays != "" {
		t.Errorf("these files are not Kafka's:\n%s", strays)
	}
}
