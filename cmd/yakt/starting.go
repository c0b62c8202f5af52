package main

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
)

// A node answers HTTP from the moment its port is open. Opening the log comes later and has no time
// limit: a large snapshot takes a while, and a new node waits for its quorum.

// awaits notes what keeps the node from starting. Without a reason, that is its own disk.
func (n *node) awaits(reason string) {
	err := errors.New(cmp.Or(reason, "this node is opening its data directory and loading its snapshot"))
	n.obstacle.Store(&err)
}

// starting returns what keeps the node from starting. Once it is nil, the node has a log.
func (n *node) starting() error {
	if err := n.obstacle.Load(); err != nil {
		return *err
	}
	return nil
}

// otherVoters names the voters besides this node, as the end of a sentence.
func (n *node) otherVoters() string {
	var names []string
	for _, v := range n.log.Voters() {
		if e := v.Endpoints[0]; v.ID != n.controller.NodeID() {
			names = append(names, fmt.Sprintf("%d/%s", v.ID, net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))))
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "; the other voters are " + strings.Join(names, ", ")
}

// addStarting adds the few metrics that a node knows without a log.
func (s *scrape) addStarting() {
	s.addActive()
	s.addProcess()
}
