package health

import (
	"cmp"
	"fmt"
	"slices"

	"yakt/controller/image"
	"yakt/controller/query"
)

// brokerChecks has the check for each condition of a broker that is not fenced.
var brokerChecks = []struct {
	code       string
	conditions []query.Condition
	one, more  string
	hint       string
}{
	{"BROKER_CRASHED", []query.Condition{query.Crashed}, "has crashed", "have crashed",
		"A broker is fenced at the end of its session at the latest."},
	{"BROKER_SILENT", []query.Condition{query.Silent},
		"has stopped sending heartbeats", "have stopped sending heartbeats",
		"A broker is fenced at the end of its session."},
	{"BROKER_LAGGING", []query.Condition{query.Lagging}, "lacks current metadata", "lack current metadata",
		"Heartbeats arrive, so look for a path that drops large packets (MTU), a slow disk or an overloaded process."},
	{"BROKER_ADDRESS_SHARED", []query.Condition{sharedAddress},
		"advertises the address of another node", "advertise the address of another node", ""},
	{"BROKER_STOPPING", []query.Condition{query.Stopping}, "is shutting down", "are shutting down",
		"Let the shutdown end first; it waits until all other brokers have current metadata."},
	{"BROKER_UNKNOWN", []query.Condition{query.Unheard, query.Disconnected},
		"is not known to serve", "are not known to serve",
		"After a change of the active controller, this ends within two heartbeats."},
}

// checkBrokers follows the scan of the partitions, which finds failed disks.
func (c *cluster) checkBrokers(all *checkList) {
	var waiting finding
	for _, id := range c.active.WaitingBrokers {
		waiting.addNode("broker", id, "it serves clients, but gets no metadata")
	}
	all.add("BROKER_KNOWS_LOST_RECORDS", Failure, waiting, waiting.subjectWith("knows", "know")+" records that are lost.",
		waiting.remedyForAll(ResetMetadata))

	fenced, r := c.findBrokers(func(b *image.Broker) bool { return b.Fenced })
	c.addFencings(&fenced)
	all.add("BROKER_FENCED", Warning, fenced, fenced.subjectWith("is", "are")+" fenced.",
		r.withHint("If a broker is gone for good, run `yakt drain ID` and then `yakt unregister ID`."))
	for _, check := range brokerChecks {
		f, r := c.findBrokers(func(b *image.Broker) bool {
			return !b.Fenced && slices.Contains(check.conditions, c.brokerConditions[b.ID]) &&
				(c.LeaderID >= 0 || c.brokerConditions[b.ID] != query.Unheard) // without a leader, all are
		})
		severity := Warning
		if slices.ContainsFunc(f.ids, c.isCrashedLeader) {
			severity = Failure
		}
		all.add(check.code, severity, f, f.subjectWith(check.one, check.more)+".", r.withHint(check.hint))
	}

	broken, _ := c.findBrokers(func(b *image.Broker) bool { return !b.Fenced && c.hasFailedDisk(b.ID) })
	all.add("BROKER_DISK_FAILED", Warning, broken, broken.subjectWith("has", "have")+" a failed log directory.",
		broken.remedyForAll(RepairDisk))
	hidden, _ := c.findBrokers(func(b *image.Broker) bool { return !b.Fenced && c.active.Brokers[b.ID].Unreachable })
	all.add("EARLY_FENCING_OFF", Note, hidden, "The active controller reaches no listener of "+
		named("broker", hidden.ids, "and")+", so a crash would only be noticed at the end of the session.",
		hidden.remedyForAll(OpenListener))
	if c.img.NumBrokers() == 0 && c.Offset > 0 {
		*all = append(*all, newCheck("NO_BROKERS", Note, finding{}, "No broker is registered.", newRemedy(AddBroker, "")))
	}
}

// findBrokers returns some brokers, with the remedy of their conditions.
func (c *cluster) findBrokers(which func(*image.Broker) bool) (f finding, r remedy) {
	for b := range c.img.Brokers() {
		if !which(b) {
			continue
		}
		condition, detail := c.brokerConditions[b.ID], describeLocation(b)
		switch {
		case condition == sharedAddress:
			detail = c.sharedAddresses[b.ID]
		case b.Fenced && condition != query.Fenced:
			detail += ", it " + brokerMeanings[condition].words
		}
		f.addNode("broker", b.ID, detail)
		c.addBrokerStep(&r, brokerMeanings[condition].action, b.ID)
	}
	return f, r
}

// describeLocation returns the host and the rack of a broker.
func describeLocation(b *image.Broker) string {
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
			f.objects[i].Detail += ", since " + timeText(e.Time)
		}
	}
}

// checkRefused names each broker once, although it tries all controllers.
func (c *cluster) checkRefused(all *checkList) {
	var refused []query.RefusedBroker
	c.eachNode(func(_ int32, n *Node) { refused = append(refused, n.Refused...) })
	slices.SortFunc(refused, func(a, b query.RefusedBroker) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Host, b.Host), b.Time.Compare(a.Time))
	})
	var f finding
	for _, b := range slices.CompactFunc(refused, func(a, b query.RefusedBroker) bool {
		return a.ID == b.ID && a.Host == b.Host
	}) {
		f.addNode("broker", b.ID, fmt.Sprintf("from %s, last refused at %s with %s", b.Host, timeText(b.Time), b.Reason))
	}
	all.add("BROKER_REFUSED", Warning, f, f.subjectWith("is", "are")+" refused, and cannot join the cluster.", f.remedyForAll(FixBroker))
}
