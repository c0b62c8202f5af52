package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/query"
)

// The limits are those of docs/monitoring/alerts.yml.
const (
	lowDiskBytes        = 1 << 30
	expiryWarningPeriod = 7 * 24 * time.Hour
)

// lossReportPeriod is how long the status names an election that may have lost records.
const lossReportPeriod = 12 * time.Hour

// Status returns the health of a cluster.
func Status(img *image.Image, f Facts, sight Sight) Report {
	c := newCluster(img, f, sight)
	r := Report{ClusterID: f.ClusterID, Source: c.Source, Controllers: []Controller{}, Brokers: []Broker{}}
	r.Counts = Counts{Brokers: img.NumBrokers(), Topics: img.NumTopics(), Partitions: img.NumPartitions()}
	// Among equally bad checks, the first one becomes the summary.
	var all, ofPartitions checkList
	r.Partitions, r.Counts.Troubled = c.checkPartitions(&ofPartitions)
	c.checkMajority(&all)
	c.checkLogs(&all)
	c.checkOtherClusters(&all)
	c.checkStuck(&all)
	c.checkStrangers(&all)
	c.checkCredentials(&all)
	c.checkNames(&all)
	c.checkCalls(&all)
	c.checkLosses(&all)
	c.checkBrokers(&all)
	c.checkControllers(&all)
	all = append(all, ofPartitions...)
	c.checkRefused(&all)
	r.Disks = c.checkWatch(&all)
	c.checkGoals(&all)
	c.checkDisks(&all)
	c.checkCertificates(&all)
	c.checkOldControllers(&all)
	c.checkPanics(&all)
	c.checkSpareController(&all)
	for _, m := range f.Members {
		if m.Account = c.controllerAccount(m); m.Role == "leader" && c.LeaderID < 0 {
			m.Role = "voter"
		}
		r.Controllers = append(r.Controllers, m.Controller)
	}
	for b := range img.Brokers() {
		a := c.brokerAccount(b.ID)
		r.Brokers = append(r.Brokers, Broker{b.ID, a})
		switch a.State {
		case Serves:
			r.Counts.ActiveBrokers++
		case MayServe:
			r.Counts.UnknownBrokers++
		}
	}
	r.Checks, r.Verdict = all.sorted()
	if r.Verdict == OK {
		r.Summary = fmt.Sprintf("The cluster is healthy, with %s, %s and %s.", counted(len(f.Members), "controller"),
			counted(r.Counts.Brokers, "broker"), counted(r.Counts.Partitions, "partition"))
	} else {
		r.Summary = r.Checks[0].Summary
	}
	return r
}

// checkMajority finds out whether there is a leader, and whether this node has its metadata.
func (c *cluster) checkMajority(all *checkList) {
	c.checkAdmitted(all)
	var f finding
	if c.LeaderID >= 0 {
		if c.Stale {
			f.addNode("controller", c.NodeID, fmt.Sprintf("its metadata ends at offset %d", c.Offset))
		}
		all.add("STALE_ANSWER", Warning, f, f.subjectWith("has", "have")+" answered from metadata that is out of date.",
			newRemedy(AskLeader, "controller", c.LeaderID))
		return
	}
	var r remedy
	for _, m := range c.Members {
		if m.votes() && !m.Reachable {
			f.addNode("controller", m.ID, m.Address+": "+m.Silence)
			c.addControllerStep(&r, m)
		}
	}
	voters, _ := c.voters()
	up := voters - f.total
	reason := fmt.Sprintf("Only %d of %s %s", up, counted(voters, "voter"), plural(up, "answers", "answer"))
	known := "Brokers and partitions are shown as this node last knew them."
	if c.Offset == 0 {
		known = "This node reads its metadata from its data directory once there is a leader."
	} else {
		r.hint = `Only if their data directories are lost, see "Restore a quorum" in docs/recovery.md.`
	}
	if f.total == 0 {
		f.addNode("controller", c.NodeID, "it knows no leader")
		r = f.remedyForAll(Wait)
	}
	if up >= majority(voters) {
		reason = "The voters have not elected a leader"
		r.hint = "An election takes seconds. If it takes longer, check the controllers' logs, disks and network."
	}
	if c.needsRecovery() {
		reason = "Too many voters are set aside to elect a leader"
		r = newRemedy(RestoreQuorum, "")
	}
	all.add("NO_QUORUM", Failure, f, reason+", so no topic, leader or ISR can change. "+known, r)
}

// needsRecovery reports whether so many voters are set aside for their logs that the rest is no majority.
// An empty directory cannot replace them then, because only a leader admits a new member. An only voter
// that is set aside has given way to another restored node, and can join that one.
func (c *cluster) needsRecovery() bool {
	voters, _ := c.voters()
	lost := c.countVoters(func(m Member) bool {
		return m.Node != nil && m.Node.SetAside != "" && !takenForCopy(m.Node.SetAside)
	})
	return voters > 1 && voters-lost < majority(voters)
}

func (c *cluster) checkOtherClusters(all *checkList) {
	var f finding
	for _, addr := range slices.Sorted(maps.Keys(c.OtherClusters)) {
		f.add("address", addr, c.OtherClusters[addr])
	}
	all.add("OTHER_CLUSTER", Failure, f, fmt.Sprintf("%s that this node's settings name %s to another cluster.",
		counted(f.total, "controller"), plural(f.total, "belongs", "belong")), newRemedy(Rejoin, ""))
}

func (c *cluster) checkControllers(all *checkList) {
	if c.LeaderID < 0 || c.Led {
		return
	}
	var down, slow, learning, unchecked finding
	var missing remedy
	for _, m := range c.Members {
		switch {
		case !m.votes():
			learning.addNode("controller", m.ID, m.Address)
		case !m.Reachable:
			down.addNode("controller", m.ID, m.Address+": "+m.Silence)
			c.addControllerStep(&missing, m)
		case c.controllerCondition(m) == setAside:
		case c.isActivating(m):
			slow.addNode("controller", m.ID, "it has won the election and is taking over")
		case !m.CaughtUp && m.Lag > 0:
			slow.addNode("controller", m.ID, "it lacks "+counted(int(m.Lag), "record"))
		case !m.CaughtUp:
			slow.addNode("controller", m.ID, "it runs, but the leader has not confirmed its position")
		case m.Node == nil:
			unchecked.addNode("controller", m.ID, m.Silence)
		}
	}
	const remove = "If a controller is gone for good, run `yakt quorum remove ID`."
	summary := down.subjectWith("does", "do") + " not answer."
	if c.countVoters(func(m Member) bool { return c.controllerCondition(m) == query.Starting }) == down.total {
		summary = down.subjectWith("is starting, or waits", "are starting, or wait") + " for the quorum."
	}
	all.add("CONTROLLER_DOWN", Warning, down, summary, missing.withHint(remove))
	all.add("CONTROLLER_BEHIND", Warning, slow, slow.subjectWith("has", "have")+" not caught up with the log.",
		slow.remedyForAll(Wait).withHint("If that takes long, check the disk and the connection to the leader."))
	all.add("CONTROLLER_JOINING", Warning, learning, learning.subjectWith("does", "do")+" not vote yet.",
		learning.remedyForAll(Wait).withHint(remove))
	all.add("CONTROLLER_UNCHECKED", Warning, unchecked,
		unchecked.subjectWith("does", "do")+" not report on disk, certificates and heartbeats.", unchecked.remedyForAll(Upgrade))
}

// checkSpareController finds out what the failure of one more controller would do.
func (c *cluster) checkSpareController(all *checkList) {
	voters, working := c.voters()
	if c.LeaderID < 0 || c.Led || working > majority(voters) {
		return
	}
	var f finding
	var r remedy
	meant := len(c.Members)
	for _, m := range c.Members {
		if c.addControllerStep(&r, m); c.controllerServes(m) {
			f.addNode("controller", m.ID, "the majority needs it")
		}
		if m.Node != nil {
			meant = max(meant, m.Node.NamedVoters)
		}
	}
	if len(c.OtherClusters) > 0 {
		r.add(Rejoin, "")
	} else if len(c.Members) < 3 {
		r.add(AddControllers, "")
	}
	severity := Warning
	if meant == 1 {
		severity, r.hint = Note, "One controller is enough for development."
	}
	all.add("NEXT_CONTROLLER_FAILURE", severity, f,
		fmt.Sprintf("If %s fails, no topic, leader or ISR can change.", named("controller", f.ids, "or")), r)
}

// eachNode calls f for the members that have said something about themselves.
func (c *cluster) eachNode(f func(id int32, n *Node)) {
	for _, m := range c.Members {
		if m.Node != nil {
			f(m.ID, m.Node)
		}
	}
}

func (c *cluster) checkDisks(all *checkList) {
	var full, low finding
	c.eachNode(func(id int32, n *Node) {
		free := "only its reserve is left"
		if n.FreeBytes != nil {
			free = fmt.Sprintf("%d MiB are free", *n.FreeBytes>>20)
		}
		if n.DiskFull {
			full.addNode("controller", id, free)
		} else if n.FreeBytes != nil && *n.FreeBytes < lowDiskBytes {
			low.addNode("controller", id, free)
		}
	})
	all.add("DISK_FULL", Failure, full,
		full.subjectWith("has", "have")+" a full disk. Such a leader refuses most changes.", full.remedyForAll(FreeDisk))
	all.add("DISK_LOW", Warning, low, low.subjectWith("has", "have")+" less than 1 GiB of free disk space.", low.remedyForAll(FreeDisk))
}

func (c *cluster) checkCertificates(all *checkList) {
	var invalid, expiring finding
	for _, m := range c.Members {
		if m.Expired {
			invalid.addNode("controller", m.ID, m.Silence)
		}
	}
	c.eachNode(func(id int32, n *Node) {
		for _, listener := range slices.Sorted(maps.Keys(n.Certificates)) {
			end := n.Certificates[listener]
			detail := fmt.Sprintf("listener %s, whose certificate or one of its CAs is valid until %s", listener, timeText(end))
			if c.Time.After(end) {
				invalid.addNode("controller", id, detail)
			} else if end.Sub(c.Time) < expiryWarningPeriod {
				expiring.addNode("controller", id, detail)
			}
		}
	})
	all.add("CERTIFICATE_EXPIRED", Failure, invalid,
		invalid.subjectWith("has", "have")+" an expired certificate, so new connections fail.", invalid.remedyForAll(RenewCertificate))
	all.add("CERTIFICATE_EXPIRING", Warning, expiring,
		expiring.subjectWith("has", "have")+" a certificate that expires within a week.", expiring.remedyForAll(RenewCertificate))
}

func (c *cluster) checkOldControllers(all *checkList) {
	var addrs []string
	c.eachNode(func(_ int32, n *Node) { addrs = append(addrs, n.OldControllers...) })
	slices.Sort(addrs)
	var f finding
	for _, addr := range slices.Compact(addrs) {
		f.add("address", addr, "one of Apache's controllers answers")
	}
	all.add("OLD_CONTROLLER", Warning, f,
		counted(f.total, "old Apache controller")+plural(f.total, " runs", " run")+" beside YAKt.",
		newRemedy(StopOld, ""))
}

// checkLosses is a note, because nothing brings those records back.
func (c *cluster) checkLosses(all *checkList) {
	if c.History == nil {
		return
	}
	var f finding
	partitions := 0
	for _, e := range slices.Backward(c.History.UncleanElections(c.Time.Add(-lossReportPeriod))) {
		partitions += e.Count
		f.add("election", timeText(e.Time), cmp.Or(e.Text, counted(e.Count, "partition")))
	}
	all.add("RECORDS_MAY_BE_LOST", Note, f, fmt.Sprintf(
		"Acknowledged records may have been lost in %s of partition leaders "+
			"within the last %.0f hours; see `yakt events --type partitions.unclean`.",
		counted(partitions, "election"), lossReportPeriod.Hours()), remedy{})
}
