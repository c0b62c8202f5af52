package yakttest

// This file waits for the dummy brokers, and fences them.

import (
	"fmt"
	"time"
)

// spreadLimit ends the wait for dummies that never move, as with a metadata.version before 3.7.
const spreadLimit = 15 * time.Second

// brokerList has some fields of GET /v1/brokers.
type brokerList struct {
	Brokers []struct {
		State     string `json:"state"`
		Dummy     bool   `json:"dummy"`
		Endpoints []struct {
			Host string `json:"host"`
			Port int    `json:"port"`
		} `json:"endpoints"`
	} `json:"brokers"`
}

// awaitDummies waits for a quorum, and until the dummies have moved to its standbys. A client that connected earlier would
// know them only at the active controller, and lose them all in a failover.
func (c *Cluster) awaitDummies() {
	c.t.Helper()
	leader := c.awaitQuorum()
	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	for deadline := time.Now().Add(spreadLimit); time.Now().Before(deadline); <-poll.C {
		var list brokerList
		if c.request(leader, "GET", "/v1/brokers?limit=1000", nil, &list) == nil && c.areSpread(list, leader) {
			return
		}
	}
}

// areSpread reports whether as many standbys as possible have a dummy.
func (c *Cluster) areSpread(list brokerList, leader *controller) bool {
	dummiesAt := map[string]int{}
	for _, broker := range list.Brokers {
		if !broker.Dummy {
			return true // They stay at the active controller beside a real broker, and in a release without this field.
		}
		for _, endpoint := range broker.Endpoints {
			if broker.State != "fenced" {
				dummiesAt[fmt.Sprintf("%s:%d", endpoint.Host, endpoint.Port)]++
			}
		}
	}

	dummies, hostingStandbys := 0, 0
	for _, controller := range c.controllers {
		dummies += dummiesAt[controller.addr]
		if controller != leader && !controller.killed() && dummiesAt[controller.addr] > 0 {
			hostingStandbys++
		}
	}
	return hostingStandbys == min(dummies, len(c.running())-1)
}

// setFenced fences or unfences a dummy broker.
func (c *Cluster) setFenced(id int32, fenced bool) {
	c.t.Helper()
	body := map[string]any{"brokerId": id, "fenced": fenced}
	if err := c.request(c.awaitQuorum(), "PUT", "/broker_registration_change", body, nil); err != nil {
		c.t.Fatalf("yakttest: node %d is no controller, and cannot be stopped or started as a broker: %v", id, err)
	}
	c.awaitDummies()
}
