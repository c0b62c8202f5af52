//go:build linux

package hunt

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"yakt/integration/harness"
)

const (
	controllerPort = "5010"
	volumeSize     = 2 << 30 // YAKt warns below 1 GiB
	// gracePeriod is the time from SIGTERM to SIGKILL.
	gracePeriod = 10 * time.Second
)

// machine has a controller, a copy of one, or a broker. Clients use only its name, its id and its
// address.
type machine struct {
	name  string // c1 to c3, their spares s1 to s3, b101 and b102
	id    int32
	host  int    // index in the network; -1: a broker, which runs beside the hunt
	dir   string // has the settings, the clock, the volume and its snapshot
	addr  atomic.Pointer[lease]
	disk  *harness.Disk // nil for a broker
	clock harness.WallClock
	settings

	journal    *journal
	process    *harness.Process // the latest
	stopped    bool             // by the hunt
	startedAt  time.Duration
	movedAt    time.Duration // when it got its IP address
	snapshotAt time.Duration
}

// lease is an address of a machine. Its context ends when the machine gets another.
type lease struct {
	addr netip.AddrPort
	ctx  context.Context
	end  context.CancelFunc
}

// settings of a controller count from its next start.
type settings struct {
	program        string // empty: Apache's
	sends, expects string // the password of controllers
	voters         []*machine
}

func (m *machine) String() string          { return m.name }
func (m *machine) isBroker() bool          { return m.host < 0 }
func (m *machine) hostName() string        { return m.name + ".hunt.test" }
func (m *machine) address() netip.AddrPort { return m.addr.Load().addr }
func (m *machine) file() string            { return filepath.Join(m.dir, "server.properties") }
func (m *machine) volume() string          { return filepath.Join(m.dir, "volume") }
func (m *machine) data() string            { return filepath.Join(m.volume(), "data") }
func (m *machine) snapshot() string        { return filepath.Join(m.dir, "snapshot") }

func (m *machine) setAddress(addr string) {
	ctx, end := context.WithCancel(context.Background())
	if old := m.addr.Swap(&lease{netip.MustParseAddrPort(addr), ctx, end}); old != nil {
		old.end()
	}
}

// The users of the controllers' listener. Controllers log in to each other, so that a password can
// work one way.
const (
	password    = "secret"
	loginModule = "listener.name.controller.plain.sasl.jaas.config=" +
		"org.apache.kafka.common.security.plain.PlainLoginModule required "
)

// connect opens a connection for Kafka's protocol.
func (m *machine) connect(ctx context.Context) (*harness.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	at := m.addr.Load()
	defer context.AfterFunc(at.ctx, cancel)() // or the wait at an old address would count as an outage
	return m.login().Connect(ctx, at.addr.String(), "hunt")
}

func (m *machine) login() harness.Login {
	if m.isBroker() {
		return harness.Login{}
	}
	return harness.Login{}.WithPlain("client", password)
}

// configure writes the properties. YAKt and Apache's controller get the same ones.
func (m *machine) configure(further ...string) error {
	lines := []string{
		fmt.Sprint("node.id=", m.id),
		"log.dirs=" + m.data(),
		"controller.listener.names=CONTROLLER",
		"listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN",
		"sasl.mechanism.controller.protocol=PLAIN",
	}
	if m.isBroker() {
		lines = append(lines,
			"process.roles=broker",
			"listeners=PLAINTEXT://"+m.address().String(),
			loginModule+fmt.Sprintf("username=%q password=%q;", "broker", password),
			"controller.socket.timeout.ms=5000", // as docs/operations.md advises
			"initial.broker.registration.timeout.ms=600000",
			"log.cleaner.dedupe.buffer.size=2000000",
			"log.index.size.max.bytes=4096",
		)
	} else {
		lines = append(lines,
			"process.roles=controller",
			"listeners=CONTROLLER://:"+controllerPort,
			"advertised.listeners=CONTROLLER://"+m.hostName()+":"+controllerPort,
			loginModule+fmt.Sprintf("username=%q password=%q user_controller=%q user_broker=%[4]q user_client=%[4]q;",
				"controller", m.sends, m.expects, password),
			"yakt.allow.cleartext.passwords=true",
			"metadata.log.max.record.bytes.between.snapshots=300000", // about twice a minute
		)
	}
	var voters []string
	for _, v := range m.voters {
		voters = append(voters, fmt.Sprintf("%d@%s:%s", v.id, v.hostName(), controllerPort))
	}
	if len(voters) > 0 {
		lines = append(lines, "controller.quorum.voters="+strings.Join(voters, ","))
	}
	return os.WriteFile(m.file(), []byte(strings.Join(append(lines, further...), "\n")+"\n"), 0o600)
}

func (m *machine) runs() bool {
	select {
	case <-m.process.Exited():
		return false
	default:
		return true
	}
}

func (m *machine) kill() {
	m.stopped = true
	m.process.Kill()
}

// stop ends the process as a service manager does. Under a fault it may need SIGKILL.
func (m *machine) stop() {
	m.stopped = true
	m.process.Stop(gracePeriod)
}

// leaveFree changes the size of the volume, so that it has some free bytes.
func (m *machine) leaveFree(bytes uint64) error {
	var fs syscall.Statfs_t
	if err := syscall.Statfs(m.volume(), &fs); err != nil {
		return err
	}
	size := (fs.Blocks-fs.Bfree)*uint64(fs.Bsize) + bytes
	return syscall.Mount("", m.volume(), "", syscall.MS_REMOUNT, fmt.Sprint("size=", size))
}

// takeSnapshot copies the data as it is at one moment.
func (m *machine) takeSnapshot() error {
	thaw, err := m.process.Freeze()
	if err != nil {
		return err
	}
	defer thaw()
	return replaceDir(m.snapshot(), m.data())
}

// restore replaces the data by the snapshot of a machine. A full volume stays full.
func (m *machine) restore(from *machine) error {
	var fs syscall.Statfs_t
	if err := syscall.Statfs(m.volume(), &fs); err != nil {
		return err
	}
	return errors.Join(m.leaveFree(volumeSize), replaceDir(m.data(), from.snapshot()), m.leaveFree(fs.Bfree*uint64(fs.Bsize)))
}

func replaceDir(dir, by string) error {
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if out, err := exec.Command("cp", "-a", by, dir).CombinedOutput(); err != nil {
		return fmt.Errorf("copy %s: %w: %s", by, err, out)
	}
	return nil
}
