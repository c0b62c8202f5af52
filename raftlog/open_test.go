package raftlog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"yakt/raftlog/internal/contact"
	"yakt/raftlog/offline"
	"yakt/raftlog/store"
	"yakt/records"
)

// TestOpenReturnsDiskErrors checks that a failing disk causes neither a panic nor a call of Fatal
// during Open.
func TestOpenReturnsDiskErrors(t *testing.T) {
	for _, suffix := range []string{".log", "meta.properties.tmp"} {
		var armed atomic.Bool
		armed.Store(true)
		fs, _ := failingDisk(vfs.NewMem(), suffix, &armed, syncOps...)
		if _, err := tryOpen(t, fs, "d"); !mentions(err, errInjected.Error()) {
			t.Fatalf("%s: %v", suffix, err)
		}
	}
}

func TestForeignDirectoryIsRefused(t *testing.T) {
	fs := vfs.NewMem()
	n := openNode(t, fs, "d")
	n.lead()
	cluster := n.ClusterID()

	want := func(text string, err error) {
		t.Helper()
		if !mentions(err, text) {
			t.Fatalf("%q is not in: %v", text, err)
		}
		t.Log(err)
	}
	_, err := tryOpen(t, fs, "d")
	want("another process is using d", err)
	n.Close()

	_, err = tryOpen(t, fs, "d", func(c *Config) { c.NodeID = 2 })
	want("belongs to node 1", err)
	_, err = tryOpen(t, fs, "d", func(c *Config) { c.ClusterID = records.UUID{1}.String() })
	want("belongs to cluster "+cluster, err)
	n = openNode(t, fs, "d", func(c *Config) { c.ClusterID = cluster })
	n.Close()

	// The directory has the meta.properties of another one.
	other := openNode(t, fs, "e")
	other.Close()
	meta, err := store.ReadIdentity(fs, "d")
	if err != nil {
		t.Fatal(err)
	}
	if err := other.identity.Write(fs, "d"); err != nil {
		t.Fatal(err)
	}
	_, err = tryOpen(t, fs, "d")
	want("written with a different meta.properties", err)
	if err := fs.Remove("d/meta.properties"); err != nil {
		t.Fatal(err)
	}
	_, err = tryOpen(t, fs, "d")
	want("no meta.properties", err)
	if err := meta.Write(fs, "d"); err != nil {
		t.Fatal(err)
	}
	n = openNode(t, fs, "d")
	n.Close()

	// Only the database is missing. The node must not vote under its old id.
	if err := fs.RemoveAll("d/raft"); err != nil {
		t.Fatal(err)
	}
	_, err = tryOpen(t, fs, "d")
	want("is gone", err)
}

func TestOpenDirectoryIsLocked(t *testing.T) {
	dir := t.TempDir()
	n := openNode(t, nil, dir)
	_, err := tryOpen(t, nil, dir)
	if !mentions(err, "another process is using "+dir) {
		t.Fatal(err)
	}
	n.Close()
	openNode(t, nil, dir)
}

// TestUnreadableDirectoryIsNotANewOne returns disk errors while a node with data looks for its
// files. Open must not treat them as missing.
func TestUnreadableDirectoryIsNotANewOne(t *testing.T) {
	disk := vfs.NewMem()
	n := openNode(t, disk, "d")
	n.lead()
	n.set("a", "1")
	n.snapshot()
	n.Close()
	unseen := func(path string, kind errorfs.OpKind) vfs.FS {
		var armed atomic.Bool
		armed.Store(true)
		fs, _ := failingDisk(disk, path, &armed, kind)
		return fs
	}
	refused := func(path string, kind errorfs.OpKind) {
		t.Helper()
		n, err := tryOpen(t, unseen(path, kind), "d")
		if !errors.Is(err, errInjected) {
			t.Errorf("%s: %v", path, err)
		}
		if err == nil {
			n.Close()
		}
	}
	refused(store.DatabaseDir, errorfs.OpStat)
	refused(store.MetadataDir, errorfs.OpStat)
	if s, err := offline.OpenFS(unseen(store.MetadataDir, errorfs.OpStat), "d"); !errors.Is(err, errInjected) {
		t.Error(err)
		s.Close()
	}
	if err := disk.Remove("d/" + store.MetaFile); err != nil {
		t.Fatal(err)
	}
	refused(store.DatabaseDir, errorfs.OpList)
	if err := disk.RemoveAll("d/" + store.DatabaseDir); err != nil {
		t.Fatal(err)
	}
	refused(store.MetadataDir, errorfs.OpList)
}

// TestConfiguredAddressReplacesTheOldOne restarts a node with another address, which then replaces
// the old one in raft's configuration.
func TestConfiguredAddressReplacesTheOldOne(t *testing.T) {
	disk := vfs.NewMem()
	n := openNode(t, disk, "d")
	n.lead()
	n.Close()
	n = openNode(t, disk, "d", func(c *Config) { c.Advertise, c.ListenerName = "elsewhere:19093", "CTL" })
	n.lead()
	await(t, n, "the configuration has the new address", func() bool {
		n.Log.mu.Lock()
		defer n.Log.mu.Unlock()
		return len(n.members.Servers) == 1 && n.members.Servers[0].Address == "elsewhere:19093"
	})
	want := records.Voter{ID: 1, DirectoryID: n.DirectoryID(), MaxKRaft: 1, Endpoints: []records.VoterEndpoint{
		{Name: "CTL", Host: "elsewhere", Port: 19093},
	}}
	if v := n.Voters(); len(v) != 1 || !reflect.DeepEqual(v[0], want) {
		t.Fatal(v)
	}
}

func TestInvalidConfigIsRefused(t *testing.T) {
	for want, change := range map[string]func(*Config){
		"no directory":      func(c *Config) { c.Dir = "" },
		"no state machine":  func(c *Config) { c.Machine = nil },
		"negative":          func(c *Config) { c.NodeID = -1 },
		`address "nowhere"`: func(c *Config) { c.Advertise = "nowhere" },
		`address "here:x"`:  func(c *Config) { c.Advertise = "here:x" },
	} {
		if _, err := tryOpen(t, vfs.NewMem(), "d", change); !mentions(err, want) {
			t.Fatalf("%q is not in: %v", want, err)
		}
	}
}

// TestInvalidListOfVotersIsRefusedBeforeAnythingIsWritten prevents a node that ignores a part of its settings, and binds
// its directory to the wrong cluster.
func TestInvalidListOfVotersIsRefusedBeforeAnythingIsWritten(t *testing.T) {
	var tooMany []int
	for i := range 256 {
		tooMany = append(tooMany, i)
	}

	for want, test := range map[string]struct{ peers, voters []Peer }{
		"configure only one of the two": {peers: peersOf(0), voters: peersOf(1, 2)},
		"the limit is 255":              {voters: peersOf(tooMany...)},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := oneNodeCluster(t)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // virtual
			defer cancel()

			_, err := c.open(1, func(config *Config) {
				config.Context = ctx
				config.Peers = test.peers
				config.Voters = test.voters
			})
			if !mentions(err, want) {
				t.Errorf("%q is not in: %v", want, err)
			}
			if _, err := c.disks[1].Stat("d"); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("%s: the refused node has created its directory: %v", want, err)
			}
		})
	}
}

// armingHandler is a log handler that sets a flag when a message starts with a text.
type armingHandler struct {
	slog.Handler
	text  string
	armed *atomic.Bool
}

func (a armingHandler) Enabled(context.Context, slog.Level) bool { return true }

func (a armingHandler) Handle(_ context.Context, r slog.Record) error {
	if strings.HasPrefix(r.Message, a.text) {
		a.armed.Store(true)
	}
	return nil
}

// TestOpenReturnsLateDiskErrors breaks the disk near the end of Open, when raft already runs. This
// can happen after a join or after a bootstrap. The failure ends raft, but not the goroutine that
// calls Open.
func TestOpenReturnsLateDiskErrors(t *testing.T) {
	for _, c := range []struct {
		name, after string // after: the log line that breaks the disk
		node        int
		config      func(*Config)
	}{
		{"join", "raftlog: joined the quorum", 1, func(c *Config) { c.Peers = peersOf(0) }},
		{"bootstrap", "raftlog: a majority of the listed voters has joined", 0, func(c *Config) {
			c.Voters = peersOf(0, 1)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cl := emptyCluster(t, 2)
				ctx, stop := context.WithCancel(t.Context())
				var other sync.WaitGroup
				if c.node == 0 {
					other.Go(func() {
						_, _ = cl.tryStart(1, func(config *Config) { // may fail: node 1 fails during the join
							c.config(config)
							config.Context = ctx
						})
					})
				} else {
					cl.join(0).lead()
				}
				var armed atomic.Bool
				fs, _ := failingDisk(cl.disks[c.node], ".log", &armed, syncOps...)
				opened := make(chan error, 1)
				go func() {
					err := errors.New("the goroutine has ended")
					defer func() { opened <- err }()
					_, err = cl.open(c.node, func(config *Config) {
						c.config(config)
						config.FS, config.Logger = fs, slog.New(armingHandler{slog.DiscardHandler, c.after, &armed})
					})
				}()
				err := <-opened
				if !mentions(err, "the database failed") {
					t.Error(err)
				}
				stop()
				other.Wait()
			})
		})
	}
}

func TestFirstStartFailsIfItCannotCreateTheFolderOfSnapshots(t *testing.T) {
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpMkdirAll && strings.HasSuffix(op.Path, store.MetadataDir) {
			return syscall.EIO
		}
		return nil
	}))
	if _, err := tryOpen(t, fs, "d"); !errors.Is(err, syscall.EIO) {
		t.Errorf("the error is %v", err)
	}
}

func TestZeroSettingsHaveWorkingDefaults(t *testing.T) {
	cfg := Config{Dir: "d", Machine: newMachine(), Advertise: "a:1"}
	if err := cfg.validate(); err != nil {
		t.Errorf("node 0 is refused: %v", err)
	}
	cfg.setDefaults()
	for _, d := range []time.Duration{cfg.LeaderTimeout, cfg.silenceTimeout, cfg.SnapshotInterval, cfg.DiskInterval} {
		if d <= 0 {
			t.Errorf("a duration is missing in %+v", cfg)
		}
	}
	if cfg.silenceTimeout >= cfg.LeaderTimeout || cfg.MinFreeBytes <= 0 || cfg.ListenerName == "" || cfg.FS == nil || cfg.Fatal == nil {
		t.Errorf("the defaults are %+v", cfg)
	}
}

// TestFolderOfSnapshotsIsMadeOnlyAfterTheFirstTerm checks the order of a first start. With that folder but no term, each
// later start would take the log for lost.
func TestFolderOfSnapshotsIsMadeOnlyAfterTheFirstTerm(t *testing.T) {
	for _, joins := range []bool{false, true} {
		for _, writable := range []bool{false, true} {
			l := logWithEntries(t)
			l.identity.Joined = joins
			if !writable {
				makeReadOnly(l)
			}

			err := store.CatchPanic(l.openSnapshots)
			hasFolder, _ := store.Exists(l.config.FS, "d/"+store.MetadataDir)
			term := l.store.Term()
			if (err == nil) != writable || hasFolder != writable || (term > 0) != writable {
				t.Errorf("joins %v, writable %v: the folder exists: %v, in term %d, with %v", joins, writable, hasFolder, term, err)
			}
		}
	}
}

// TestOnlyAControllerIsReportedAsMistaken keeps a tool from being reported as node 0.
func TestOnlyAControllerIsReportedAsMistaken(t *testing.T) {
	var reports []string
	l := newLog(Config{Mistaken: func(by int32, host string) { reports = append(reports, fmt.Sprintf("%d at %s", by, host)) }})
	from := &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 4000}
	l.reportMistaken("", from)
	l.reportMistaken(initialVoter(1).ID, from)
	if !slices.Equal(reports, []string{"2 at 192.0.2.1"}) {
		t.Errorf("the reports are %q", reports)
	}
}

// TestRestartKeepsWhatTheNodeHasLearned prevents that a node gives way to a rival, or shows brokers an older epoch.
func TestRestartKeepsWhatTheNodeHasLearned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leader := three(t)
		term, _ := leader.Leading()
		superseded := contact.Superseded{"old": 1}
		contactNode{leader.Log}.MarkInUse()
		contactNode{leader.Log}.LearnSuperseded(superseded)
		for _, i := range []int{2, 1, 0} {
			c.stop(i)
		}

		n := c.join(0)
		if state := (contactNode{n.Log}).State(); !state.UsedByBroker || !maps.Equal(state.Superseded, superseded) {
			t.Errorf("the state is %+v", state)
		}
		if id, epoch := n.Leader(); id != noLeader || epoch < term || epoch != n.termAtOpen {
			t.Errorf("after term %d, the node opens in term %d, and names leader %d of epoch %d", term, n.termAtOpen, id, epoch)
		}
	})
}
