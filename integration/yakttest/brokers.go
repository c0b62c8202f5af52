package yakttest

// This file waits for the dummy brokers, and fences them.

import (
	"fmt"
	"time"
)

const (
	// spreadLimit ends the wait for dummies that never move, as when Options.Args gives the controllers other addresses.
	spreadLimit = 15 * time.Second
	// spreadLevel is metadata.version 3.7-IV0. Before it, controllers do not register, so the dummies stay at the active one.
	spreadLevel = 15
)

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
	if !c.spreadsDummies(leader) {
		return
	}

	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	for deadline := time.Now().Add(spreadLimit); time.Now().Before(deadline); <-poll.C {
		var list brokerList
		if c.request(leader, "GET", "/v1/brokers?limit=1000", nil, &list) == nil && c.areSpread(list, leader) {
			return
		}
	}
	c.t.Logf("yakttest: the dummy brokers are not spread over the controllers after %v, so a failover may fail a client's call", spreadLimit)
}

// spreadsDummies reports whether the cluster's metadata.version lets dummies move to standbys, or is unknown.
func (c *Cluster) spreadsDummies(leader *controller) bool {
	var list struct {
		Features []struct {
			Name  string `json:"name"`
			Level int    `json:"level"`
		} `json:"features"`
	}
	if c.request(leader, "GET", "/v1/features", nil, &list) != nil {
		return true
	}
	for _, feature := range list.Features {
		if feature.Name == "metadata.version" {
			return feature.Level >= spreadLevel
		}
	}
	return true
}

// areSpread reports whether as many running standbys as possible have a dummy, and no killed controller has one.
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
		hosted := dummiesAt[controller.addr]
		if hosted > 0 && controller.killed() {
			return false
		}
		if hosted > 0 && controller != leader {
			hostingStandbys++
		}
		dummies += hosted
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
