package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/controller/query"
)

// Each rule asks this file whether a node serves. It adds to the active controller's accounts of
// the brokers what the image and the other controllers know.

// The conditions that only this package finds.
const (
	sharedAddress query.Condition = "shared-address"
	failedDisk    query.Condition = "failed-disk" // it serves from its other log directories

	unreachable  query.Condition = "unreachable"
	otherCluster query.Condition = "other-cluster"
	joining      query.Condition = "joining"
	behind       query.Condition = "behind"
	noLeader     query.Condition = "no-leader"
	diskFull     query.Condition = "disk-full"
	expired      query.Condition = "certificate-expired"
	setAside     query.Condition = "set-aside"
	stuck        query.Condition = "stuck"
	cutOff       query.Condition = "cut-off"
)

// meaning has the words for a condition, which follow the name of the node, and what ends it.
type meaning struct {
	words  string
	action Action
}

var brokerMeanings = map[query.Condition]meaning{
	query.Serving:          {"serves", ""},
	failedDisk:             {"has a failed log directory", RepairDisk},
	query.Unheard:          {"has not yet shown the active controller that it serves", Wait},
	query.Disconnected:     {"has closed its connections to the active controller", Reconnect},
	sharedAddress:          {"advertises the address of another node", FixAddress},
	query.Fenced:           {"is fenced", Start},
	query.Starting:         {"is starting", Wait},
	query.Stopping:         {"is shutting down", Start},
	query.Crashed:          {"has crashed", Start},
	query.Silent:           {"has stopped sending heartbeats", Reconnect},
	query.Lagging:          {"sends heartbeats, but lacks current metadata", Reconnect},
	query.KnowsLostRecords: {"knows records that are lost, and gets no metadata", ResetMetadata},
}

var controllerMeanings = map[query.Condition]meaning{
	query.Serving:  {"serves", ""},
	unreachable:    {"does not answer", Start},
	query.Starting: {"is starting, or waits for its quorum", AskReadiness},
	otherCluster:   {"belongs to another cluster", Rejoin},
	joining:        {"does not vote yet", Wait},
	behind:         {"has not caught up", Wait},
	noLeader:       {"knows no leader", Wait},
	diskFull:       {"has a full disk", FreeDisk},
	expired:        {"has an expired certificate", RenewCertificate},
	setAside:       {"is set aside, and takes no part in the quorum", SetAside},
	stuck:          {"does not get on with its work", CheckDisk},
	cutOff:         {"cannot call, or be called by, a majority", RepairCalls},
}

// findConditions decides for each broker whether it serves.
func (c *cluster) findConditions() {
	c.brokerConditions, c.sharedAddresses = map[int32]query.Condition{}, c.findSharers()
	for b := range c.img.Brokers() {
		condition := c.conditionOf(b)
		c.brokerConditions[b.ID], c.hasUnknownBroker = condition, c.hasUnknownBroker || !condition.Known()
		if condition == query.Lagging && !b.Fenced {
			c.laggingBrokers = append(c.laggingBrokers, b.ID)
		}
		if condition.Serves() || !condition.Known() {
			c.usableBrokers[b.ID] = b
		} else {
			c.unusableBrokers[b.ID] = true
		}
	}
}

// conditionOf lets the image decide whether a broker is fenced, because it is newer than the facts.
func (c *cluster) conditionOf(b *image.Broker) query.Condition {
	seen := c.active.Brokers[b.ID].Condition
	switch {
	case b.Fenced && (seen == query.Starting || seen == query.Lagging):
		return seen
	case b.Fenced:
		return query.Fenced
	case b.InControlledShutdown:
		return query.Stopping
	case b.Manual() || !c.surveyed(): // there is no process, or nobody was asked
		seen = query.Serving
	case slices.Contains(c.active.WaitingBrokers, b.ID):
		return query.KnowsLostRecords
	case seen == "" && c.active.SilentBrokers[b.ID]:
		return query.Silent
	case seen == "" && c.LeaderID >= 0:
		seen = c.Fetches[b.ID]
	}
	switch _, understood := brokerMeanings[seen]; {
	case !understood, seen == query.Fenced, seen == query.Starting:
		return query.Unheard
	case seen.Serves() && c.sharedAddresses[b.ID] != "" && c.surveyed():
		return sharedAddress
	}
	return seen
}

// surveyed is false for the zero Facts, with which the rules judge by the image alone.
func (f *Facts) surveyed() bool { return f.Members != nil || !f.Time.IsZero() }

// findSharers returns the active brokers that advertise the address of another node, with that
// address. Clients reach only one of the two.
func (c *cluster) findSharers() map[int32]string {
	normal := strings.NewReplacer("[", "", "]", "", "localhost:", "127.0.0.1:")
	controllers, brokers, sharers := map[string]bool{}, map[string]int32{}, map[int32]string{}
	for _, m := range c.Members {
		controllers[normal.Replace(strings.ToLower(m.Address))] = true
	}
	for b := range c.img.Brokers() {
		if !b.Active() {
			continue
		}
		for _, e := range b.EndPoints {
			addr := fmt.Sprintf("%.255s:%d", e.Host, e.Port)
			key := normal.Replace(strings.ToLower(addr))
			if other, taken := brokers[key]; taken && other != b.ID {
				sharers[other], sharers[b.ID] = addr, addr
			} else if controllers[key] && !b.Manual() {
				sharers[b.ID] = addr
			}
			brokers[key] = b.ID
		}
	}
	return sharers
}

// controllerCondition says whether a member can help to commit a change.
func (c *cluster) controllerCondition(m Member) query.Condition {
	switch {
	case m.Node != nil && m.Node.SetAside != "":
		return setAside
	case !m.votes():
		return joining
	case m.Expired,
		m.Node != nil && slices.ContainsFunc(slices.Collect(maps.Values(m.Node.Certificates)), c.Time.After):
		return expired
	case m.OtherCluster:
		return otherCluster
	case m.Starting:
		return query.Starting
	case !m.Reachable:
		return unreachable
	case m.Node != nil && m.Node.DiskFull:
		return diskFull
	case m.Node != nil && m.Node.Stuck != "":
		return stuck
	case c.LeaderID < 0:
		return noLeader
	case m.Node != nil && m.Node.CutOff:
		return cutOff
	case !m.CaughtUp || c.isActivating(m):
		return behind
	}
	return query.Serving
}

func (c *cluster) isActivating(m Member) bool {
	return m.ID == c.LeaderID && m.Node != nil && !m.Node.Active
}

func (c *cluster) controllerServes(m Member) bool { return c.controllerCondition(m).Serves() }

// addBrokerStep adds an action for a broker to a remedy. A controlled shutdown cannot end before the other
// brokers have learned of it, so those that lack metadata are a part of the same remedy.
func (c *cluster) addBrokerStep(r *remedy, action Action, broker int32) {
	if action == Wait && c.LeaderID < 0 && len(c.Members) > 0 { // no ISR can change without a leader
		for _, m := range c.Members {
			c.addControllerStep(r, m)
		}
		return
	}
	r.add(action, "broker", broker)
	if len(c.laggingBrokers) > 0 && c.brokerConditions[broker] == query.Stopping {
		r.add(Reconnect, "broker", c.laggingBrokers...)
	}
}

// addControllerStep adds to a remedy what a member needs to serve.
func (c *cluster) addControllerStep(r *remedy, m Member) {
	action := controllerMeanings[c.controllerCondition(m)].action
	if m.Node != nil && takenForCopy(m.Node.SetAside) {
		action = Readmit
	}
	r.add(action, "controller", m.ID)
}

func (c *cluster) controllerAccount(m Member) Account {
	condition := c.controllerCondition(m)
	a := Account{DoesNotServe, condition, "It " + controllerMeanings[condition].words + "."}
	if condition.Serves() {
		a.State = Serves
	}
	return a
}

// brokerAccount is complete after a scan of all partitions, which finds the failed disks.
func (c *cluster) brokerAccount(id int32) Account {
	a := Account{State: DoesNotServe, Reason: c.brokerConditions[id]}
	switch {
	case a.Reason.Serves():
		if a.State = Serves; c.hasFailedDisk(id) {
			a.Reason = failedDisk
		}
	case !a.Reason.Known():
		a.State = MayServe
	}
	a.Detail = "It " + brokerMeanings[a.Reason].words + "."
	return a
}

// isCrashedLeader reports whether a broker has crashed and still leads, so that requests fail.
func (c *cluster) isCrashedLeader(id int32) bool {
	return c.brokerConditions[id] == query.Crashed && c.img.NumLed(id) > 0
}

func (c *cluster) hasFailedDisk(id int32) bool {
	return c.hasLostReplica[id] || c.active.Brokers[id].FailedDirs > 0
}
