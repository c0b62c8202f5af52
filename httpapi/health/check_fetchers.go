package health

// This file checks that brokers reach the address that the active controller advertises. A broker fetches the metadata log
// from the addresses in its own file, but sends all other requests to the advertised one. If that leads nowhere, the
// broker never registers, and no request shows the controller that anything has failed. A broker that is
// cut off from the active controller altogether shows only at the standbys.

import (
	"fmt"
	"slices"

	"yakt/controller/query"
)

// Fetcher is a node of Kafka that has followed the metadata log for a while, without any registration or heartbeat.
type Fetcher struct {
	ID int32 `json:"id"`
	// Host is the IP address from which it fetches.
	Host string `json:"host"`
	// AdvertisedHost and AdvertisedPort are where the controller tells it to send its other requests.
	AdvertisedHost string `json:"advertisedHost"`
	AdvertisedPort uint16 `json:"advertisedPort"`
}

var brokerOnlyFetchesCheck = definition{
	code: "BROKER_ONLY_FETCHES", severity: Warning,
	meaning: `A broker has fetched metadata for 15 seconds without a registration or heartbeat. Brokers fetch from the address in
		their static config, but send other requests to the active controller's advertised address. That address is often
		{localhost}, from Kafka's sample file. After a controller failover, the check can also list a broker that is
		recovering its logs, if no other broker is healthy. That broker only needs time.`,
	action: `Put a reachable address into the controller's {advertised.listeners} and its entry in {controller.quorum.voters}.
		Restart the controller, then any brokers that still try the old address. If the address is correct, check DNS and firewalls
		on the broker's machine.`,
}

func (c *cluster) checkOnlyFetching(checks *checkList) {
	var found finding
	for _, fetcher := range c.active.OnlyFetching {
		// A controller sends no heartbeats, a broker that serves may send them rarely, and one that knows lost records
		// needs another remedy.
		_, isController := c.rolesOf(fetcher.ID)
		if isController || c.brokerConditions[fetcher.ID].Serves() || c.knowsLostRecords(fetcher.ID) {
			continue
		}

		// A broker that cannot log in may still fetch on an old connection. Its failed logins show that the address works.
		if _, lockedOut := c.logins.lockedOut[fetcher.ID]; lockedOut {
			continue
		}

		// A broker that shuts down ends its heartbeats long before its fetches, so a new leader may have seen none.
		cannotReach := query.IsLoopback(fetcher.AdvertisedHost) && !query.IsLoopback(fetcher.Host)
		if b, registered := c.img.Broker(fetcher.ID); registered && b.InControlledShutdown && !cannotReach {
			continue
		}

		// So does one in log recovery. The address is not to blame if it works for another broker.
		if c.isStarting(fetcher.ID) && !cannotReach && c.anyRealBrokerServes() {
			continue
		}

		detail := fmt.Sprintf("it is running at %s, and controller %d advertises %s:%d",
			fetcher.Host, c.active.ID, fetcher.AdvertisedHost, fetcher.AdvertisedPort)
		if cannotReach {
			detail += ", which no other machine can reach"
		}
		found.addNode(kindBroker, fetcher.ID, detail)
	}

	summary := found.subjectWith("fetches", "fetch") +
		" metadata, but no registration or heartbeat arrives at the address that the active controller advertises."
	fix := newRemedy(FixAdvertised, kindController, c.active.ID)
	fix.add(ForgetAddress, kindBroker, found.ids...)
	fix.hint = "If the address is right, check DNS, firewalls and the log on the broker's machine."
	if slices.ContainsFunc(found.ids, c.isStarting) {
		fix.caution = "Read the broker's log first: if it is recovering its logs, it only needs time."
	}
	checks.add(brokerOnlyFetchesCheck, found, summary, fix)
}

// anyRealBrokerServes reports whether the heartbeats of some healthy broker reach the active controller.
func (c *cluster) anyRealBrokerServes() bool {
	for b := range c.img.Brokers() {
		if !b.Manual() && c.hosts.at(b.ID).serves {
			return true
		}
	}
	return false
}

var brokerCutOffCheck = definition{
	code: "BROKER_CUT_OFF", severity: Warning,
	meaning: `A broker is fenced or silent, but has kept asking a standby controller for metadata for 15 seconds. It is running, and
		cannot reach the active controller, for example because the link between two sites is down. The check clears when the
		broker is back, or 45 seconds after its last attempt.`,
	action: `Repair the network, or the address that the active controller advertises. Meanwhile, {yakt quorum transfer ID} makes a
		controller active that the broker does reach. First make sure that the other brokers reach it too, or they are fenced instead.`,
}

func (c *cluster) checkBrokersCutOff(checks *checkList) {
	var found finding
	reachedByAll := c.servingStandbys()
	for b := range c.img.Brokers() {
		if reached := c.standbysReachedBy(b.ID); len(reached) > 0 {
			found.addNode(kindBroker, b.ID, describeLocation(b)+"; it reaches "+nameAll(kindController, reached))
			reachedByAll = filter(reachedByAll, func(id int32) bool { return slices.Contains(reached, id) })
		}
	}

	fix := c.remedyForBrokers(found.ids)
	fix.hint = fmt.Sprintf("Check the link to the site of controller %d, and the address that it advertises.", c.active.ID)
	if len(reachedByAll) > 0 {
		fix.hint += fmt.Sprintf(" If all other brokers can reach controller %d too, make it the active one with `yakt quorum transfer %[1]d`.",
			reachedByAll[0])
	}
	summary := fmt.Sprintf("%s running, but cannot reach controller %d, the active one.", found.subjectWith("is", "are"), c.active.ID)
	checks.add(brokerCutOffCheck, found, summary, fix)
}

// servingStandbys returns the voters that could become the active controller now.
func (c *cluster) servingStandbys() (ids []int32) {
	for _, m := range c.facts.Members {
		if m.ID != c.facts.LeaderID && c.controllerServes(m) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// standbysReachedBy returns the standbys that keep hearing from a broker of which the active controller hears nothing.
func (c *cluster) standbysReachedBy(broker int32) (ids []int32) {
	_, lockedOut := c.logins.lockedOut[broker]
	if !c.hosts.at(broker).lifeless || !c.hasLeader() || lockedOut {
		return nil
	}
	for id, node := range c.reports() {
		if id != c.facts.LeaderID && slices.Contains(node.Redirected, broker) {
			ids = append(ids, id)
		}
	}
	return ids
}

// findCutOffBrokers marks those brokers. They run, so they need the network and not a start.
func (c *cluster) findCutOffBrokers() {
	for b := range c.img.Brokers() {
		if len(c.standbysReachedBy(b.ID)) > 0 {
			host := c.hosts.at(b.ID)
			host.cutOff = true
			host.action = Reconnect
		}
	}
}
