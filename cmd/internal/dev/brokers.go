// Package dev runs a cluster with real Apache brokers on this machine, for `yakt dev` and for the package yakttest.
//
//	cluster.go      the life of a whole cluster, for `yakt dev`
//	folder.go       whether a folder is its own, and what the cluster there needs
//	controllers.go  its controllers; yakttest starts its own
//	clients.go      its users, and the files for their clients
//	banner.go       the text that it prints when it is ready
//	brokers.go      formats and starts the brokers
//	faults.go       kills, stops, freezes and wipes one of them
//	properties.go   their settings
//	external.go     their listener for clients elsewhere
//	security.go     the settings of all nodes for TLS and logins, with certificates.go
//	ready.go        waits until clients can use them
//	environment.go  keeps the shell's settings from them
//	classes.go      saves their classes for the next start
//	ports.go        reserves the ports
//	process*.go     runs a process that cannot outlive this one
package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/cmd/internal/connect/dialer"
	"yakt/cmd/jvm"
	"yakt/raftlog/store"
)

const (
	// firstBrokerID is the same as for dummy brokers.
	firstBrokerID = 101
	// MaxBrokers keeps a typing error from starting more JVMs than a machine can bear.
	MaxBrokers = 20
)

// Options describe the brokers of a cluster. yakttest sends them as JSON.
type Options struct {
	// Kafka is the folder or the version of a release, or empty for the default.
	Kafka string `json:"kafka"`
	// Dir gets a folder for each broker. Brokers that it has already keep their data.
	Dir     string `json:"dir"`
	Brokers int    `json:"brokers"`
	// Port is that of the first broker, and the others follow. With 0, they get free ports.
	Port int `json:"port"`
	// Listen is the same for the external listener, with its IP address. The zero value means none.
	Listen netip.AddrPort `json:"listen"`
	// Properties override the defaults of each broker.
	Properties map[string]string `json:"properties"`
	Security   Security          `json:"security"`
	// Users are those of `yakt dev`, and need an account in Security. yakttest creates its own.
	Users []User `json:"-"`
}

// leavesLoopback reports whether other hosts can reach a listener.
func (o Options) leavesLoopback() bool { return o.Listen.IsValid() && !o.Listen.Addr().IsLoopback() }

// Quorum describes the running controllers.
type Quorum struct {
	Addrs     []string `json:"addrs"`
	ClusterID string   `json:"clusterId"`
}

// Brokers are the brokers of one cluster. Only one goroutine may use them.
type Brokers struct {
	options  Options
	java     jvm.Java
	release  jvm.Release
	quorum   Quorum
	brokers  []*broker
	external externalAddrs
	// dialer connects to any node, with the nodes' own account.
	dialer dialer.Dialer
	// stores has the properties with the brokers' certificate. Start sets it.
	stores  map[string]string
	classes classCache
	ports   ports
	lock    io.Closer
	// report gets the progress, and the problems that do not stop the cluster.
	report func(line string)
}

// A broker outlives its processes.
type broker struct {
	id   int32
	addr string
	dir  string
	// overrides has the properties of this broker alone.
	overrides map[string]string
	// process is nil until the start, and after an intended end.
	process  *process
	isFrozen bool
}

// Open checks all that the brokers need, and reserves their directory and their ports. It starts none, because the
// controllers come first, with ControllerProperties. With TLS, PrepareControllers must have run for the directory.
// The caller must call Close.
func Open(ctx context.Context, options Options, report func(line string)) (*Brokers, error) {
	if options.Brokers < 1 || options.Brokers > MaxBrokers {
		return nil, fmt.Errorf("cannot run %d brokers; choose 1 to %d", options.Brokers, MaxBrokers)
	}
	bs, err := openFolder(ctx, options, report)
	if err != nil {
		return nil, err
	}
	if err := bs.prepare(); err != nil {
		bs.Close(ctx)
		return nil, err
	}
	return bs, nil
}

// openFolder is the part of Open that does not depend on the number of brokers.
func openFolder(ctx context.Context, options Options, report func(line string)) (*Brokers, error) {
	if err := checkOverrides(options.Properties); err != nil {
		return nil, err
	}
	options.Properties = options.Security.withAuthorizer(options.Properties)
	release, releaseErr := jvm.ChooseRelease(options.Kafka)
	java, javaErr := jvm.FindJava(ctx)
	if err := errors.Join(releaseErr, javaErr); err != nil {
		return nil, err
	}

	if err := checkJava(java, release, options.Dir, report); err != nil {
		return nil, err
	}

	bs := &Brokers{options: options, java: java, release: release, report: report}
	if err := bs.lockFolder(); err != nil {
		return nil, err
	}
	bs.classes.open(java, release, options.Security.TLS, report)
	return bs, nil
}

func (bs *Brokers) lockFolder() (err error) {
	if bs.options.Dir, err = filepath.Abs(bs.options.Dir); err != nil {
		return err
	}
	dir := bs.options.Dir
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("cannot create the data directory: %w", err)
	}
	lock, err := store.LockFile(vfs.Default, filepath.Join(dir, lockFile))
	if _, isSystemErr := errors.AsType[*os.PathError](err); isSystemErr {
		return fmt.Errorf("cannot lock the data directory: %w", err)
	}
	if err != nil {
		return fmt.Errorf("another cluster is running in %s; stop it, or choose another --data-dir", dir)
	}
	bs.lock = lock
	return nil
}

// prepare reserves the brokers' ports, and the means to connect to them.
func (bs *Brokers) prepare() error {
	options := bs.options
	addrs, err := bs.ports.reserveAll(loopback, options.Port, options.Brokers)
	if err != nil {
		return fmt.Errorf("%w; stop what uses it, or move the brokers with --port", err)
	}
	for i, addr := range addrs {
		id := int32(firstBrokerID + i)
		bs.brokers = append(bs.brokers, &broker{id: id, addr: addr, dir: nodeDir(options.Dir, "broker", int(id))})
	}
	if listen := options.Listen; listen.IsValid() {
		if bs.external.bound, err = bs.ports.reserveAll(listen.Addr(), int(listen.Port()), options.Brokers); err != nil {
			return fmt.Errorf("%w; give --listen an address of this machine with free ports", err)
		}
	}

	bs.dialer, err = options.Security.prepareNodeClient(options.Dir)
	return err
}

// nodeDir returns the folder of a broker or a controller.
func nodeDir(dir, role string, id int) string {
	return filepath.Join(dir, fmt.Sprintf("%s-%d", role, id))
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// Addrs returns the brokers' addresses, in the order of their ids.
func (bs *Brokers) Addrs() (addrs []string) {
	for _, b := range bs.brokers {
		addrs = append(addrs, b.addr)
	}
	return addrs
}

// Start starts all brokers, and returns when producers, groups and transactions work.
func (bs *Brokers) Start(ctx context.Context, quorum Quorum) (err error) {
	bs.quorum = quorum
	if bs.stores, err = bs.options.Security.brokerStores(bs.options.Dir, bs.external.hosts); err != nil {
		return err
	}
	for _, b := range bs.brokers {
		// A log begins with the cluster, and continues through the restarts of its broker.
		if err := os.Remove(filepath.Join(b.dir, logFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err := bs.launch(b, bs.classes.optionsForFirstStart(b.dir)); err != nil {
			return err
		}
	}
	if err := bs.awaitReady(ctx); err != nil {
		return err
	}
	bs.classes.saveSoon(filepath.Join(bs.options.Dir, "classes.log"))
	return nil
}

// launch formats a broker's directory if it is new, writes its files, and starts its JVM.
func (bs *Brokers) launch(b *broker, classOptions []string) error {
	if err := jvm.Format(filepath.Join(b.dir, dataFolder), bs.quorum.ClusterID, b.id); err != nil {
		return err
	}
	temp := filepath.Join(b.dir, tempFolder)
	if err := errors.Join(os.RemoveAll(temp), os.Mkdir(temp, 0o700)); err != nil {
		return err
	}
	logOptions, log4j1 := logSettings()
	for name, properties := range map[string]map[string]string{propertiesFile: bs.properties(b), log4j1File: log4j1} {
		if err := writeProperties(filepath.Join(b.dir, name), properties); err != nil {
			return err
		}
	}

	server := []string{"-cp", bs.release.ClassPath(), "kafka.Kafka", filepath.Join(b.dir, propertiesFile)}
	needsIPv6 := bs.options.Listen.Addr().Is6()
	stack := []string{fmt.Sprint("-Djava.net.preferIPv4Stack=", !needsIPv6)}
	cmd := bs.java.Command(context.Background(), slices.Concat(jvmOptions, stack, logOptions, classOptions, server)...)
	cmd.Dir = b.dir
	var err error
	b.process, err = startProcess(fmt.Sprintf("broker %d", b.id), filepath.Join(b.dir, logFile), cmd)
	return err
}

// LogFiles returns the path of the log of each broker that has been started, by id.
func (bs *Brokers) LogFiles() map[int32]string {
	logs := map[int32]string{}
	for _, b := range bs.brokers {
		if log := filepath.Join(b.dir, logFile); exists(log) {
			logs[b.id] = log
		}
	}
	return logs
}

func (bs *Brokers) killAll() {
	for _, b := range bs.brokers {
		b.kill()
	}
}

// Close kills the brokers that still run, and releases their directory and ports. After a machine's first start it also
// takes some seconds to save their classes, unless ctx ends.
func (bs *Brokers) Close(ctx context.Context) {
	bs.killAll()
	bs.classes.finish(ctx)
	bs.ports.release()
	if bs.lock != nil {
		bs.lock.Close()
	}
}
