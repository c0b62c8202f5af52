package health

// This file decides whether a node serves, which means that recent evidence shows it to do its work. Each check asks
// here, so that status, why and can-stop never disagree. The result is a report.Condition: the node serves, it does
// not for some reason, or there is no evidence either way.
//
// The active controller reports what it has seen of each broker, such as heartbeats and fetches. This file adds what
// the image and the other controllers know.

import (
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/controller/report"
)

// These conditions of a broker are only found by this package. The table brokerMeanings explains them.
const (
	sharedAddress report.Condition = "shared-address"
	// failedDisk is that of a broker that still serves, from its other log directories.
	failedDisk report.Condition = "failed-disk"
)

// These are the conditions of a controller. The table controllerMeanings explains them.
const (
	unreachable  report.Condition = "unreachable"
	loginFails   report.Condition = "login-fails"
	otherCluster report.Condition = "other-cluster"
	joining      report.Condition = "joining"
	behind       report.Condition = "behind"
	noLeader     report.Condition = "no-leader"
	diskFull     report.Condition = "disk-full"
	expired      report.Condition = "certificate-expired"
	setAside     report.Condition = "set-aside"
	stuck        report.Condition = "stuck"
	cutOff       report.Condition = "cut-off"

	emptyDirectory report.Condition = "empty-directory"
	otherDirectory report.Condition = "other-directory"
	outdatedLog    report.Condition = "outdated"

	// unknownToShadow is the only condition of a controller without evidence either way.
	unknownToShadow report.Condition = "unknown"
)

// meaning explains a condition to an operator.
type meaning struct {
	// words describe the condition. They follow the name of the node in a sentence.
	words string
	// action is what ends the condition.
	action Action
}

// brokerMeanings has each condition of a broker that this release knows.
var brokerMeanings = map[report.Condition]meaning{
	report.Serving:          {"is healthy", noAction},
	failedDisk:              {"has a failed log directory", RepairDisk},
	report.Unheard:          {"has not been confirmed healthy by the active controller yet", Wait},
	report.Disconnected:     {"has closed its connections to the active controller", Reconnect},
	report.QueryPending:     {"has not answered the active controller's query yet", Wait},
	report.QueriesSuspended: {"has left two requests unanswered, and is no longer queried", ResumeQueries},
	report.Unresponsive:     {"accepts connections, but does not answer on them", CheckConnections},
	sharedAddress:           {"advertises the address of another node", FixAddress},
	report.Fenced:           {"is fenced", Start},
	report.Starting:         {"is starting", Wait},
	report.Stopping:         {"is shutting down", Start},
	report.Crashed:          {"has crashed", Start},
	report.Silent:           {"has stopped sending heartbeats", Reconnect},
	report.Lagging:          {"sends heartbeats, but is behind on metadata", Reconnect},
	report.Hung:             {"sends heartbeats, but does not answer requests about its logs", CheckDisk},
	report.KnowsLostRecords: {"has a metadata log that is ahead of the quorum's", ResetMetadata},
}

// controllerMeanings has each condition of a controller.
var controllerMeanings = map[report.Condition]meaning{
	report.Serving:  {"is healthy", noAction},
	unreachable:     {"does not answer", Start},
	loginFails:      {"is running, but authentication between the controllers fails", MatchCredentials},
	report.Starting: {"is starting or waiting for its quorum", AskReadiness},
	otherCluster:    {"belongs to another cluster", Rejoin},
	joining:         {"does not vote yet", Wait},
	behind:          {"has not caught up", Wait},
	noLeader:        {"has not found an active controller", Wait},
	diskFull:        {"has a full disk", FreeDisk},
	expired:         {"has an expired certificate", RenewCertificate},
	setAside:        {"is quarantined and takes no part in the quorum", SetAside},
	stuck:           {"is stuck and makes no progress", CheckDisk},
	cutOff:          {"has no working connections to a majority of the voters", RepairCalls},
	emptyDirectory:  {"has an empty data directory", AskReadiness},
	otherDirectory:  {"is running on a different data directory", ReplaceDirectory},
	outdatedLog:     {"has an old metadata log that predates the current voters", ListMembers},

	unknownToShadow: {"is in an unknown state", noAction},
}

// classifyBrokers decides for each registered broker whether it serves, and stores the results in the cluster.
func (c *cluster) classifyBrokers() {
	c.lostMetadata = c.findLostMetadata()
	c.sharedAddresses = c.findSharedAddresses()
	c.brokerConditions = map[int32]report.Condition{}
	c.unusableBrokers = map[int32]bool{}

	for b := range c.img.Brokers() {
		condition := c.decideBrokerCondition(b)
		c.brokerConditions[b.ID] = condition

		if !condition.Known() {
			c.hasUnknownBroker = true
		}
		account := c.statusOf(b.ID)
		if account.LacksMetadata() && !b.Fenced {
			c.laggingBrokers = append(c.laggingBrokers, b.ID)
		}
		if account.Unusable() {
			c.unusableBrokers[b.ID] = true
		}

		// The operator has stopped this broker to remove it. Advice to start it would contradict that of its drain.
		action := brokerMeanings[condition].action
		if action == Start && c.isEmptied(b.ID) {
			action = Unregister
		}
		*c.hosts.at(b.ID) = replicaHost{
			registration:     b,
			serves:           condition.Serves(),
			usable:           !account.Unusable(),
			lifeless:         account.Lifeless(),
			hasNewDirectory:  account.NewDirectory,
			reportsFailedDir: account.FailedDirs > 0,
			stalled:          account.Stalled() && !b.Fenced,
			action:           action,
		}
	}
}

// isEmptied reports whether an operator's drain has moved all replicas off a broker.
func (c *cluster) isEmptied(broker int32) bool {
	if replicas, _ := c.img.NumReplicas(broker); replicas > 0 || c.active.Goals == nil {
		return false
	}
	return slices.ContainsFunc(c.active.Goals.Goals, func(goal report.Goal) bool {
		return goal.Kind == report.GoalDrain && goal.Policy == "" && goal.Broker != nil && *goal.Broker == broker
	})
}

// statusOf returns the active controller's account of a broker, with the condition that this package has decided on.
func (c *cluster) statusOf(broker int32) report.BrokerStatus {
	account := c.active.Brokers[broker]
	account.Condition = c.brokerConditions[broker]
	return account
}

// decideBrokerCondition says whether a broker serves. The image decides whether the broker is fenced or shutting
// down, because it is newer than the facts.
func (c *cluster) decideBrokerCondition(b *image.Broker) report.Condition {
	if b.Fenced {
		// The remedy for a fenced broker is a start with the same data, which would leave this one waiting.
		if c.knowsLostRecords(b.ID) {
			return report.KnowsLostRecords
		}

		// The active controller may know that the process runs, and why it is still fenced.
		account := c.active.Brokers[b.ID]
		if account.Fetching {
			return report.Starting
		}
		if report.IsRecoveringLogs(b, account.Condition) {
			return account.Condition
		}
		return report.Fenced
	}
	if b.InControlledShutdown {
		return report.Stopping
	}

	// Some evidence proves nothing: it is missing, comes from a later release, or is from before the broker was
	// unfenced. The broker must not count as serving then, or can-stop would rely on it.
	observed := c.observedCondition(b)
	_, understood := brokerMeanings[observed]
	outdated := observed == report.Fenced || observed == report.Starting
	if !understood || outdated {
		return report.Unheard
	}

	// The broker's heartbeats do not show whether clients reach it, or the other node with its address.
	if observed.Serves() && c.sharedAddresses[b.ID] != "" && c.facts.wereCollected() {
		return sharedAddress
	}
	return observed
}

// observedCondition returns what the facts say about an unfenced broker, or "" if they say nothing.
func (c *cluster) observedCondition(b *image.Broker) report.Condition {
	// A broker that was registered by hand has no process, and the zero Facts have no evidence. In both cases
	// the image is all that there is to go by.
	if b.Manual() || !c.facts.wereCollected() {
		return report.Serving
	}
	if c.knowsLostRecords(b.ID) {
		return report.KnowsLostRecords
	}

	reported := c.active.Brokers[b.ID].Condition
	if reported != "" {
		return reported
	}

	// A leader that reports no conditions, such as the one that a shadow follows, still shows the positions in the log.
	if c.hasLeader() {
		return c.facts.Fetches[b.ID]
	}
	return ""
}

// findSharedAddresses returns the active brokers that advertise the address of another broker or of a controller,
// with that address. Clients reach only one of the two nodes.
func (c *cluster) findSharedAddresses() map[int32]string {
	ofController := map[string]bool{}
	for _, m := range c.facts.Members {
		ofController[normalizeAddress(m.Address)] = true
	}

	shared := map[int32]string{}
	brokerAt := map[string]int32{}
	for b := range c.img.Brokers() {
		if !b.Active() {
			continue
		}
		for _, endpoint := range b.EndPoints {
			address := addressOf(endpoint)
			key := normalizeAddress(address)

			if ofController[key] && b.Manual() {
				continue // The controller answers for each dummy at its address.
			}

			other, taken := brokerAt[key]
			if taken && other != b.ID {
				shared[other] = address
				shared[b.ID] = address
			} else if ofController[key] {
				shared[b.ID] = address
			}
			brokerAt[key] = b.ID
		}
	}
	return shared
}

// addressSpellings removes the differences between addresses that lead to the same place.
var addressSpellings = strings.NewReplacer("[", "", "]", "", "localhost:", "127.0.0.1:")

// normalizeAddress makes addresses equal whatever their case, their brackets and their name for the local host.
func normalizeAddress(address string) string {
	return addressSpellings.Replace(strings.ToLower(address))
}

// isRegistered reports whether the image has a broker with this id. A partition may name one that it has not.
func (c *cluster) isRegistered(broker int32) bool {
	return c.hosts.at(broker).registration != nil
}

// isStarting reports whether a broker is fenced, but shows signs of life.
func (c *cluster) isStarting(broker int32) bool {
	b := c.hosts.at(broker).registration
	return b != nil && report.IsRecoveringLogs(b, c.brokerConditions[broker])
}

// notKnownToServe reports whether a broker does not serve, or there is no evidence that it does.
func (c *cluster) notKnownToServe(broker int32) bool { return !c.hosts.at(broker).serves }

// isCrashedLeader reports whether a broker has crashed and still leads partitions, so that requests to them fail.
func (c *cluster) isCrashedLeader(broker int32) bool {
	return c.brokerConditions[broker] == report.Crashed && c.img.NumLed(broker) > 0
}

// hasFailedDisk reports whether the replicas of a broker, or its heartbeats, show a failed log directory. The replicas
// only count after a scan.
func (c *cluster) hasFailedDisk(broker int32) bool {
	return len(c.lostDirs[broker]) > 0 || c.active.Brokers[broker].FailedDirs > 0
}

// brokerAccount returns a broker's condition as an answer shows it. It only knows of all failed disks after a scan of
// all partitions.
func (c *cluster) brokerAccount(broker int32) Account {
	condition := c.brokerConditions[broker]
	state := DoesNotServe
	switch {
	case condition.Serves():
		state = Serves
		if c.hasFailedDisk(broker) {
			condition = failedDisk
		}
	case !condition.Known():
		state = MayServe
	}
	return Account{State: state, Reason: condition, Detail: "It " + c.brokerWords(condition) + "."}
}

// controllerCondition says whether a member can help to commit a change. Of several reasons against that, it returns
// the first one below.
func (c *cluster) controllerCondition(m Member) report.Condition {
	switch {
	case m.isUnknown():
		return unknownToShadow
	case m.isQuarantined():
		return setAside
	case m.OtherDirectory:
		return otherDirectory
	case m.EmptyDirectory:
		return emptyDirectory
	case c.isOutdated(m):
		return outdatedLog
	case !m.votes():
		return joining
	case c.hasExpiredCertificate(m):
		return expired
	case m.LoginFails:
		return loginFails
	case m.OtherCluster:
		return otherCluster
	case m.Starting:
		return report.Starting
	case !m.Reachable:
		return unreachable
	case m.Node != nil && m.Node.DiskFull:
		return diskFull
	case m.Node != nil && m.Node.Stuck != "":
		return stuck
	case !c.hasLeader():
		return noLeader
	case m.Node != nil && m.Node.CutOff:
		return cutOff
	case !m.CaughtUp || c.isActivating(m) || m.deniesVoting():
		return behind
	}
	return report.Serving
}

// isActivating reports whether a member has won the election, but is not the active controller yet.
func (c *cluster) isActivating(m Member) bool {
	return m.ID == c.facts.LeaderID && m.Node != nil && !m.Node.Active
}

// controllerServes reports whether a member can help to commit a change.
func (c *cluster) controllerServes(m Member) bool { return c.controllerCondition(m).Serves() }

// controllerAccount returns a member's condition as an answer shows it.
func (c *cluster) controllerAccount(m Member) Account {
	condition := c.controllerCondition(m)
	state := DoesNotServe
	if condition.Serves() {
		state = Serves
	} else if condition == unknownToShadow {
		state = MayServe
	}
	return Account{State: state, Reason: condition, Detail: "It " + controllerMeanings[condition].words + "."}
}

// addControllerStep adds to a remedy what a member needs in order to serve. It adds nothing if the member serves.
func (c *cluster) addControllerStep(fix *remedy, m Member) {
	// A recovery stops all controllers, so it must wait while the memory of one may have the last copy.
	if c.needsRecovery() && c.countVoters(Member.hasLostFiles) == 0 {
		fix.add(c.recoveryAction(), noNode)
		return
	}
	if !c.hasLeader() && m.lacksDirectory() {
		return // The other voters must elect a leader first, and until then its directory may be needed.
	}

	action := controllerMeanings[c.controllerCondition(m)].action
	if m.Node != nil && m.Node.TakenForCopy {
		action = Readmit
	}
	if m.hasLostFiles() && !c.hasLeader() {
		action = SaveMetadata
	}
	if action == Readmit {
		fix.addReadmission(m)
	} else {
		fix.add(action, kindController, m.ID)
	}
}

// addBrokerStep adds an action for a broker to a remedy, with whatever else has to happen for that action to help.
func (c *cluster) addBrokerStep(fix *remedy, action Action, broker int32) {
	if fix.lastAsked == nil {
		fix.lastAsked = new(brokerTable[Action])
	}
	last := fix.lastAsked.at(broker)
	if action == *last {
		return
	}
	*last = action

	// No ISR can change without a leader, so waiting for the broker would not help. The controllers come first.
	quorumIsDown := !c.hasLeader() && len(c.facts.Members) > 0
	if action == Wait && quorumIsDown {
		for _, m := range c.facts.Members {
			c.addControllerStep(fix, m)
		}
		return
	}

	// Neither a start, a repair of the network nor time helps a broker that cannot log in. It can look like one that is
	// starting, because it may still fetch on an old connection.
	_, lockedOut := c.logins.lockedOut[broker]
	waitsForStart := action == Wait && c.isStarting(broker)
	if lockedOut && (action == Start || action == Reconnect || waitsForStart) {
		action = FixLogin
	}
	// Nor do they help a process whose registration is gone.
	if (action == Start || action == Reconnect || action == Wait) && c.needsRestart(broker) {
		action = RestartBroker
	}
	if c.endangersLastCopy(action, broker) {
		fix.add(KeepBrokers, noNode)
		return
	}
	fix.add(action, kindBroker, broker)

	// A controlled shutdown cannot end before the other brokers have learned of it, so those that lack metadata
	// are a part of the same remedy.
	if len(c.laggingBrokers) > 0 && c.brokerConditions[broker] == report.Stopping {
		fix.add(Reconnect, kindBroker, c.laggingBrokers...)
	}
}
