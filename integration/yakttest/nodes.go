package yakttest

// This file starts, kills and restarts the nodes of a cluster. It returns errors instead of ending a test, because a shared
// cluster starts before any test.

import (
	"cmp"
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
)

const (
	defaultBrokers = 3
	// dummyCatchUp is how long a replica on a dummy broker takes to join the ISR.
	dummyCatchUp = "50ms"
)

// nodes has the controllers of a cluster, and reaches its dummy brokers through them.
type nodes struct {
	// mu is held during each call of a Cluster, because parallel tests may share the nodes.
	mu sync.Mutex
	// controllers are sorted by id.
	controllers []*controller
	http        *http.Client
	// password is that of ownUser. It is empty if the cluster has no users.
	password string
}

func newNodes() *nodes { return &nodes{http: newHTTPClient()} }

// logFunc reports a problem that need not fail a test.
type logFunc func(format string, args ...any)

// start starts the controllers with their data in a directory, and returns when they accept changes. After an error, some
// of them may be running.
func (n *nodes) start(options Options, dir string, logf logFunc) error {
	size := cmp.Or(options.Controllers, 1)
	if size != 1 && size != 3 {
		return fmt.Errorf("Options.Controllers is %d; use 1 or 3", size)
	}
	if options.Brokers < 0 {
		return fmt.Errorf("Options.Brokers is %d; use a positive number", options.Brokers)
	}
	if err := options.checkSecurity(); err != nil {
		return err
	}
	binary, err := findBinary(options.Binary)
	if err != nil {
		return err
	}

	args := []string{"--dummy-brokers", strconv.Itoa(cmp.Or(options.Brokers, defaultBrokers)), "--dummy-catch-up", dummyCatchUp}
	if len(options.Users) > 0 {
		if n.password, err = randomPassword(); err != nil {
			return err
		}
		args = append(args, options.securityArgs(n.password)...)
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
	return n.awaitDummies(logf)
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

// stop kills all controllers.
func (n *nodes) stop() {
	n.mu.Lock()
	defer n.mu.Unlock()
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

func (n *nodes) addrs() (addrs []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, controller := range n.controllers {
		addrs = append(addrs, controller.addr)
	}
	return addrs
}

// printLogs prints the end of each controller's log. The refusals of dummies come last, because a client shows only
// "Policy violation" for them.
func (n *nodes) printLogs(logf logFunc) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, controller := range n.controllers {
		logf("yakttest: the log of controller %d ends with:\n%s", controller.id, controller.log.tail())
	}
	for _, controller := range n.controllers {
		for _, refusal := range controller.log.dummyRefusals() {
			logf("yakttest: %s", refusal)
		}
	}
}
