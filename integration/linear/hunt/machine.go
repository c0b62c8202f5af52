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
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"yakt/integration/harness"
)

const (
	// usualPort is the port that a controller advertises, and otherPort the one to which it may move.
	usualPort uint16 = 5010
	otherPort uint16 = 5020
	// behindProxy is added to such a port for the listener of a controller that has a proxy.
	behindProxy = 1

	// volumeSize is above the 1 GiB below which YAKt warns.
	volumeSize = 2 << 30
	// gracePeriod is the time from SIGTERM to SIGKILL.
	gracePeriod = 10 * time.Second
)

// machine has a controller, a copy of one, or a broker. Clients use only its name, its id, its address
// and its login.
type machine struct {
	// name is c1 to c4 for controllers, s1 to s3 for their copies, and b101 to b103 for brokers.
	name string
	id   int32
	// host is its index in the network, or -1 for a broker, which runs beside the hunt.
	host int
	// dir has the settings, the clock, the volume and its snapshot.
	dir string
	// addr is where the server itself listens. The hunt's clients go there, past any proxy.
	addr atomic.Pointer[lease]
	// port is the one that a controller advertises.
	port uint16
	// absent is set while the machine has no member, so that clients leave it alone.
	absent atomic.Bool
	// login has the credentials of the hunt's clients.
	login harness.Login

	// A broker has no disk, clock or proxy of its own, and a controller has a proxy only in some layouts.
	disk  *harness.Disk
	clock harness.WallClock
	proxy *proxy

	settings
	// extraProperties are added to its file.
	extraProperties []string

	journal *journal
	// process is the latest one, or nil before the first start.
	process *harness.Process
	// stopped is set if the hunt has ended that process, or a fault that is allowed to.
	stopped bool
	// mayBeSetAside is set while its directory is one of several that were restored side by side.
	mayBeSetAside bool

	// These are the times of its latest start, of its latest new IP address and of its latest snapshot.
	startedAt  time.Duration
	movedAt    time.Duration
	snapshotAt time.Duration
}

// lease is an address of a machine. Its context ends when the machine gets another.
type lease struct {
	addr netip.AddrPort
	ctx  context.Context
	end  context.CancelFunc
}

func (m *machine) String() string          { return m.name }
func (m *machine) isBroker() bool          { return m.host < 0 }
func (m *machine) hostName() string        { return m.name + ".hunt.test" }
func (m *machine) address() netip.AddrPort { return m.addr.Load().addr }
func (m *machine) file() string            { return filepath.Join(m.dir, "server.properties") }
func (m *machine) volume() string          { return filepath.Join(m.dir, "volume") }
func (m *machine) data() string            { return filepath.Join(m.volume(), "data") }
func (m *machine) snapshot() string        { return filepath.Join(m.dir, "snapshot") }

func (m *machine) setAddress(addr netip.AddrPort) {
	ctx, end := context.WithCancel(context.Background())
	if old := m.addr.Swap(&lease{addr, ctx, end}); old != nil {
		old.end()
	}
}

// connect opens a connection for Kafka's protocol.
func (m *machine) connect(ctx context.Context) (*harness.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	at := m.addr.Load()
	defer context.AfterFunc(at.ctx, cancel)() // or the wait at an old address would count as an outage
	return m.login.Connect(ctx, at.addr.String(), "hunt")
}

func (m *machine) runs() bool {
	if m.process == nil {
		return false
	}
	select {
	case <-m.process.Exited():
		return false
	default:
		return true
	}
}

// running returns the machines whose processes have not ended.
func running(machines []*machine) []*machine {
	return slices.DeleteFunc(slices.Clone(machines), func(m *machine) bool { return !m.runs() })
}

func without(machines []*machine, others ...*machine) []*machine {
	return slices.DeleteFunc(slices.Clone(machines), func(m *machine) bool { return slices.Contains(others, m) })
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
