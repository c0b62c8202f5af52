package yakttest

// This file starts, kills and restarts the nodes of a cluster. It returns errors instead of ending a test, because a shared
// cluster starts before any test.

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
)

const (
	defaultBrokers = 3
	firstBrokerID  = 101
	// dummyCatchUp is how long a replica on a dummy broker takes to join the ISR.
	dummyCatchUp = "50ms"
)

// nodes has the controllers and the real brokers of a cluster. It reaches dummy brokers through the controllers.
type nodes struct {
	// mu is held during each call of a Cluster, because parallel tests may share the nodes.
	mu sync.Mutex
	// controllers are sorted by id.
	controllers []*controller
	// real is nil in a cluster with dummy brokers.
	real *realBrokers
	// keptLogs is the folder that gets the full logs, or empty.
	keptLogs string
	http     *http.Client
	// password is that of ownUser. It is empty if the cluster has no users.
	password string
	// tls is that of a client. It is nil without TLS.
	tls *tls.Config
}

func newNodes() *nodes { return &nodes{http: newHTTPClient(nil)} }

// logFunc reports a problem that need not fail a test.
type logFunc func(format string, args ...any)

// start starts the nodes with their data in a directory, and returns when clients can use them. After an error, some of
// them may be running.
func (n *nodes) start(options Options, dir string, logf logFunc) error {
	size := cmp.Or(options.Controllers, 1)
	if size != 1 && size != 3 {
		return fmt.Errorf("Options.Controllers is %d; use 1 or 3", size)
	}
	if options.Brokers < 0 {
		return fmt.Errorf("Options.Brokers is %d; use a positive number", options.Brokers)
	}
	if !options.RealBrokers && (options.Kafka != "" || len(options.BrokerProperties) > 0) {
		return errors.New("dummy brokers use neither Options.Kafka nor Options.BrokerProperties; set Options.RealBrokers")
	}
	if !options.RealBrokers && options.Advertise != nil {
		return errors.New("dummy brokers have the controllers' addresses, so Options.Advertise needs Options.RealBrokers")
	}
	if err := options.checkSecurity(); err != nil {
		return err
	}
	binary, err := findBinary(options.Binary)
	if err != nil {
		return err
	}

	args, err := n.secure(binary, dir, options)
	if err != nil {
		return err
	}
	if options.RealBrokers {
		if n.real, err = openRealBrokers(binary, dir, n.password, options); err != nil {
			return err
		}
		if options.Advertise != nil {
			if err := n.real.advertise(options.Advertise); err != nil {
				return err
			}
		}
		args = append(args, n.real.controllerArgs...)
	} else {
		args = append(args, "--dummy-brokers", strconv.Itoa(cmp.Or(options.Brokers, defaultBrokers)), "--dummy-catch-up", dummyCatchUp)
	}
	args = append(args, options.Args...)

	for id := int32(1); id <= int32(size); id++ {
		// The first controller creates the cluster, and each further one joins those before it.
		added := newController(id, binary, filepath.Join(dir, fmt.Sprint(id)), append(n.peersArgs(), args...))
		n.controllers = append(n.controllers, added)
		if err := added.start(); err != nil {
			return err
		}
		if _, err := n.awaitQuorum(); err != nil {
			return err
		}
		if id == 1 {
			// The others then have them as soon as they have joined.
			if err := n.createUsersAndACLs(added, options); err != nil {
				return err
			}
		}
	}
	if n.real != nil {
		return n.startRealBrokers()
	}
	return n.awaitDummies(logf)
}

func (n *nodes) startRealBrokers() error {
	var report health
	if err := n.request(n.controllers[0], "GET", "/v1/health", nil, &report); err != nil {
		return err
	}
	return n.real.start(n.controllerAddrs(), report.ClusterID)
}

// peersArgs returns the arguments with which a new controller joins the existing ones.
func (n *nodes) peersArgs() []string {
	if len(n.controllers) == 0 {
		return nil
	}
	var peers []string
	for _, peer := range n.controllers {
		peers = append(peers, fmt.Sprintf("%d/%s", peer.id, peer.addr))
	}
	return []string{"--peers", strings.Join(peers, ",")}
}

// kill implements Cluster.Kill.
func (n *nodes) kill(id int32, logf logFunc) error {
	controller := n.controller(id)
	if controller == nil && n.real != nil {
		return n.real.apply("kill", id)
	}
	if controller == nil {
		return n.setFenced(id, true, logf)
	}

	wasStandby := n.isStandby(controller)
	controller.kill()
	if wasStandby && n.hasMajority() {
		return n.awaitDummies(logf) // Until then, even fresh metadata would send a client to the closed port.
	}
	return nil
}

// restart implements Cluster.Restart.
func (n *nodes) restart(id int32, logf logFunc) error {
	controller := n.controller(id)
	if controller == nil && n.real != nil {
		if _, err := n.awaitQuorum(); err != nil { // A broker cannot start without one.
			return err
		}
		return n.real.apply("restart", id)
	}
	if controller == nil {
		if err := n.setFenced(id, true, logf); err != nil {
			return err
		}
		return n.setFenced(id, false, logf)
	}

	controller.kill()
	if err := controller.start(); err != nil {
		return err
	}
	if n.hasMajority() {
		return n.awaitDummies(logf)
	}
	return nil
}

// checkRealBroker returns an error for a node that is a controller or a dummy. call is the method that needs a real broker.
func (n *nodes) checkRealBroker(call string, id int32) error {
	if n.controller(id) != nil {
		return fmt.Errorf("%s is for real brokers, and node %d is a controller; use Kill and Restart", call, id)
	}
	if n.real == nil {
		return fmt.Errorf("%s is for real brokers; set Options.RealBrokers, or use Kill and Restart", call)
	}
	return nil
}

// stop kills all processes.
func (n *nodes) stop() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.real != nil {
		n.real.close()
	}
	for _, controller := range n.controllers {
		controller.kill()
	}
}

// controller returns the controller with an id, or nil.
func (n *nodes) controller(id int32) *controller {
	if id < 1 || int(id) > len(n.controllers) {
		return nil
	}
	return n.controllers[id-1]
}

// addrs implements Cluster.Addrs. It needs no lock, because the addresses never change after the start.
func (n *nodes) addrs() []string {
	if n.real != nil {
		return slices.Clone(n.real.addrs)
	}
	return n.controllerAddrs()
}

func (n *nodes) controllerAddrs() (addrs []string) {
	for _, controller := range n.controllers {
		addrs = append(addrs, controller.addr)
	}
	return addrs
}

// checkProcesses returns an error if the process of a node has ended, although no test has ended it.
func (n *nodes) checkProcesses() error {
	for _, controller := range n.controllers {
		if err := controller.unexpectedExit(); err != nil && !controller.killed() {
			return err
		}
	}
	if n.real != nil {
		return n.real.checkProcesses()
	}
	return nil
}
