package health

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"yakt/controller/image"
)

// The limits are those of docs/monitoring/alerts.yml.
const (
	lowDisk    = 1 << 30
	soonExpiry = 7 * 24 * time.Hour
)

// Status returns the health of a cluster.
func Status(img *image.Image, f Facts, sight Sight) Report {
	c := newCluster(img, f, sight)
	r := Report{ClusterID: f.ClusterID, Source: c.Source, Controllers: []Controller{}}
	for _, m := range f.Members {
		if m.Role == "leader" && c.LeaderID < 0 {
			m.Role = "voter"
		}
		r.Controllers = append(r.Controllers, m.Controller)
	}
	r.Counts = Counts{
		Brokers: img.NumBrokers(), ActiveBrokers: len(c.able), Topics: img.NumTopics(), Partitions: img.NumPartitions(),
	}
	// Among equally bad checks, the first one becomes the summary.
	var all checks
	c.checkMajority(&all)
	c.checkBrokers(&all)
	c.checkControllers(&all)
	r.Partitions, r.Counts.Troubled = c.checkPartitions(&all)
	c.checkDisks(&all)
	c.checkCertificates(&all)
	c.checkOldControllers(&all)
	c.checkSpareController(&all)
	r.Checks, r.Verdict = all.sorted()
	if r.Verdict == OK {
		r.Summary = fmt.Sprintf("The cluster is healthy, with %s, %s and %s.", amount(len(f.Members), "controller"),
			amount(r.Counts.Brokers, "broker"), amount(r.Counts.Partitions, "partition"))
	} else {
		r.Summary = r.Checks[0].Summary
	}
	return r
}

// checkMajority finds out whether there is a leader, and whether this node has its metadata.
func (c *cluster) checkMajority(all *checks) {
	var f finding
	if c.LeaderID >= 0 {
		if c.Stale {
			f.addNode("controller", c.NodeID, fmt.Sprintf("its metadata ends at offset %d", c.Offset))
		}
		all.add("STALE_ANSWER", Warning, f, f.nodes("has", "have")+" answered from metadata that is out of date.",
			fmt.Sprintf("Ask controller %d, the leader.", c.LeaderID))
		return
	}
	for _, m := range c.Members {
		if m.votes() && !m.Reachable {
			f.addNode("controller", m.ID, m.Address+": "+m.Silence)
		}
	}
	voters, _ := c.voters()
	up := voters - f.total
	reason := fmt.Sprintf("Only %d of %s %s", up, amount(voters, "voter"), plural(up, "answers", "answer"))
	remedy := "Start the missing controllers with their data directories, or mend the network. " +
		`If the directories are lost, see "Restore a quorum" in docs/operations.md.`
	if up >= majority(voters) {
		reason = "The voters have not elected a leader"
		remedy = "An election takes seconds. If it takes longer, read the controllers' logs, and check their disks."
	}
	known := "Brokers and partitions are shown as this node last knew them."
	if c.Offset == 0 {
		known = "This node has no metadata yet."
	}
	if f.total == 0 {
		f.addNode("controller", c.NodeID, "it knows no leader")
	}
	all.add("NO_QUORUM", Failure, f, reason+", so no topic, leader or ISR can change. "+known, remedy)
}

func (c *cluster) checkControllers(all *checks) {
	if c.LeaderID < 0 {
		return
	}
	var down, behind, joining, unchecked finding
	for _, m := range c.Members {
		switch {
		case !m.votes():
			joining.addNode("controller", m.ID, m.Address)
		case !m.Reachable:
			down.addNode("controller", m.ID, m.Address+": "+m.Silence)
		case !m.CaughtUp && m.Lag > 0:
			behind.addNode("controller", m.ID, "it lacks "+amount(int(m.Lag), "record"))
		case !m.CaughtUp:
			behind.addNode("controller", m.ID, "it runs, but the leader has not confirmed its position")
		case m.Node == nil:
			unchecked.addNode("controller", m.ID, m.Silence)
		}
	}
	all.add("CONTROLLER_DOWN", Warning, down, down.nodes("does", "do")+" not answer.",
		"Start it, or mend the network. If it is gone for good, run `yakt quorum remove ID`.")
	all.add("CONTROLLER_BEHIND", Warning, behind, behind.nodes("has", "have")+" not caught up with the leader.",
		"After a start, wait. Otherwise check its disk, and its connection to the leader.")
	all.add("CONTROLLER_JOINING", Warning, joining, joining.nodes("does", "do")+" not vote yet.",
		"It votes once it has caught up. If it is gone for good, run `yakt quorum remove ID`.")
	all.add("CONTROLLER_UNCHECKED", Warning, unchecked,
		unchecked.nodes("does", "do")+" not report on disk, certificates and heartbeats.",
		"Finish the upgrade, or let the controllers describe the cluster.")
}

// checkSpareController finds out what the failure of one more controller would do.
func (c *cluster) checkSpareController(all *checks) {
	voters, working := c.voters()
	if c.LeaderID < 0 || working > majority(voters) {
		return
	}
	var f finding
	meant := len(c.Members)
	for _, m := range c.Members {
		if m.votes() && m.works() {
			f.addNode("controller", m.ID, "the majority needs it")
		}
		if m.Node != nil {
			meant = max(meant, m.Node.NamedVoters)
		}
	}
	severity, remedy := Warning, "Bring back, add or replace a controller, so that three or five vote."
	if meant == 1 {
		severity, remedy = Note, "In production, run three or five controllers."
	}
	all.add("NEXT_CONTROLLER_FAILURE", severity, f,
		fmt.Sprintf("If %s fails, no topic, leader or ISR can change.", named("controller", f.ids, "or")), remedy)
}

// eachNode calls f for the members that have said something about themselves.
func (c *cluster) eachNode(f func(id int32, n *Node)) {
	for _, m := range c.Members {
		if m.Node != nil {
			f(m.ID, m.Node)
		}
	}
}

func (c *cluster) checkDisks(all *checks) {
	var full, low finding
	c.eachNode(func(id int32, n *Node) {
		free := "only its reserve is left"
		if n.FreeBytes != nil {
			free = fmt.Sprintf("%d MiB are free", *n.FreeBytes>>20)
		}
		if n.DiskFull {
			full.addNode("controller", id, free)
		} else if n.FreeBytes != nil && *n.FreeBytes < lowDisk {
			low.addNode("controller", id, free)
		}
	})
	const remedy = "Free some space, but never delete files in the data directory."
	all.add("DISK_FULL", Failure, full,
		full.nodes("has", "have")+" a full disk. Such a leader refuses most changes.", remedy)
	all.add("DISK_LOW", Warning, low, low.nodes("has", "have")+" less than 1 GiB of free disk space.", remedy)
}

func (c *cluster) checkCertificates(all *checks) {
	var expired, expiring finding
	for _, m := range c.Members {
		if m.Expired {
			expired.addNode("controller", m.ID, m.Silence)
		}
	}
	c.eachNode(func(id int32, n *Node) {
		for _, listener := range slices.Sorted(maps.Keys(n.Certificates)) {
			end := n.Certificates[listener]
			detail := fmt.Sprintf("listener %s, valid until %s", listener, clock(end))
			if c.Time.After(end) {
				expired.addNode("controller", id, detail)
			} else if end.Sub(c.Time) < soonExpiry {
				expiring.addNode("controller", id, detail)
			}
		}
	})
	const remedy = "Replace the key store; the node loads it without a restart, or logs why it does not."
	all.add("CERTIFICATE_EXPIRED", Failure, expired,
		expired.nodes("has", "have")+" an expired certificate, so new connections fail.", remedy)
	all.add("CERTIFICATE_EXPIRING", Warning, expiring,
		expiring.nodes("has", "have")+" a certificate that expires within a week.", remedy)
}

func (c *cluster) checkOldControllers(all *checks) {
	var addrs []string
	c.eachNode(func(_ int32, n *Node) { addrs = append(addrs, n.OldControllers...) })
	slices.Sort(addrs)
	var f finding
	for _, addr := range slices.Compact(addrs) {
		f.add("address", addr, "one of Apache's controllers answers")
	}
	all.add("OLD_CONTROLLER", Warning, f,
		amount(f.total, "old Apache controller")+plural(f.total, " runs", " run")+" beside YAKt.",
		"Stop it. Then run `yakt server --take-over` there, or `yakt migrate seal DIR` if the host is no longer needed.")
}

func (c *cluster) checkBrokers(all *checks) {
	var fenced, silent, stopping, waiting finding
	for b := range c.img.Brokers() {
		switch {
		case b.Fenced:
			fenced.addNode("broker", b.ID, whereIs(b))
		case b.InControlledShutdown:
			stopping.addNode("broker", b.ID, whereIs(b))
		case c.active.SilentBrokers[b.ID]:
			silent.addNode("broker", b.ID, whereIs(b))
		}
	}
	c.addFencings(&fenced)
	for _, id := range c.active.WaitingBrokers {
		waiting.addNode("broker", id, "it serves clients, but gets no metadata")
	}
	all.add("BROKER_KNOWS_LOST_RECORDS", Failure, waiting, waiting.nodes("knows", "know")+" records that are lost.",
		`Do not restart it yet; see "Brokers that know lost records" in docs/operations.md.`)
	all.add("BROKER_FENCED", Warning, fenced, fenced.nodes("is", "are")+" fenced.",
		"Start it, or check its log and its connection to the controllers. "+
			"If it is gone for good, reassign its partitions and run `kafka-cluster.sh unregister`.")
	all.add("BROKER_SILENT", Warning, silent, silent.nodes("has", "have")+" stopped sending heartbeats.",
		"Check its process and its network; it will soon be fenced.")
	all.add("BROKER_STOPPING", Warning, stopping, stopping.nodes("is", "are")+" shutting down.",
		"Start it again before you stop another one.")
	if c.img.NumBrokers() == 0 && c.Offset > 0 {
		*all = append(*all, Check{"NO_BROKERS", Note, "No broker is registered.", []Object{}, 0,
			"Start a broker with this cluster's id and the controllers in controller.quorum.bootstrap.servers."})
	}
}

// whereIs returns the host and the rack of a broker.
func whereIs(b *image.Broker) string {
	text := "no listener"
	if len(b.EndPoints) > 0 {
		text = fmt.Sprintf("%.255s, port %d", b.EndPoints[0].Host, b.EndPoints[0].Port)
	}
	if b.Rack != nil {
		text += fmt.Sprintf(", rack %.100s", *b.Rack)
	}
	return text
}

// addFencings adds to each fenced broker since when it is.
func (c *cluster) addFencings(f *finding) {
	if c.History == nil || f.total == 0 {
		return
	}
	found := c.History.LastFencings(f.ids[:len(f.objects)])
	for i := range f.objects {
		if e, ok := found.Events[f.ids[i]]; ok {
			f.objects[i].Detail += ", since " + clock(e.Time)
		}
	}
}
