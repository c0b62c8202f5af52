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
		ID        int32  `json:"brokerId"`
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
func (n *nodes) awaitDummies(logf logFunc) error {
	leader, err := n.awaitQuorum()
	if err != nil || !n.spreadsDummies(leader) {
		return err
	}

	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	for deadline := time.Now().Add(spreadLimit); time.Now().Before(deadline); <-poll.C {
		var list brokerList
		if n.request(leader, "GET", "/v1/brokers?limit=1000", nil, &list) == nil && n.areSpread(list, leader) {
			return nil
		}
	}
	logf("yakttest: the dummy brokers are not spread over the controllers after %v, so a failover may fail a client's call", spreadLimit)
	return nil
}

// spreadsDummies reports whether the cluster's metadata.version lets dummies move to standbys, or is unknown.
func (n *nodes) spreadsDummies(leader *controller) bool {
	var list struct {
		Features []struct {
			Name  string `json:"name"`
			Level int    `json:"level"`
		} `json:"features"`
	}
	if n.request(leader, "GET", "/v1/features", nil, &list) != nil {
		return true
	}
	for _, feature := range list.Features {
		if feature.Name == "metadata.version" {
			return feature.Level >= spreadLevel
		}
	}
	return true
}

// areSpread reports whether as many running standbys as possible have a dummy, and no controller that is down has one.
func (n *nodes) areSpread(list brokerList, leader *controller) bool {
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
	for _, controller := range n.controllers {
		hosted := dummiesAt[controller.addr]
		if hosted > 0 && controller.isDown() {
			return false
		}
		if hosted > 0 && controller != leader {
			hostingStandbys++
		}
		dummies += hosted
	}
	return hostingStandbys == min(dummies, len(n.running())-1)
}

// setFenced fences or unfences a dummy broker.
func (n *nodes) setFenced(id int32, fenced bool, logf logFunc) error {
	leader, err := n.awaitQuorum()
	if err != nil {
		return err
	}
	body := map[string]any{"brokerId": id, "fenced": fenced}
	if err := n.request(leader, "PUT", "/broker_registration_change", body, nil); err != nil {
		return fmt.Errorf("node %d is no controller, and cannot be stopped or started as a broker: %w", id, err)
	}
	return n.awaitDummies(logf)
}
