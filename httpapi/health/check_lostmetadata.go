package health

// This file finds out whether the controllers have lost metadata, as on emptied volumes or after a restore. The evidence
// is a broker that still has it, whichever controller sees that broker. It may have the last copy, and it could not
// start again. So this file also holds back the remedies of other checks that would stop a broker.

import (
	"fmt"
	"slices"
	"strings"

	"yakt/controller/report"
)

// checkLosses runs the checks of whether messages or metadata have been lost.
func (c *cluster) checkLosses(checks *checkList) {
	c.checkUncleanElections(checks)
	c.checkOpenLoss(checks)
	c.checkLostMetadata(checks)
	c.checkRestoreWaits(checks)
}

// findLostMetadata returns the brokers that know records which the controllers lack, each with the evidence in words.
// They need not be registered.
func (c *cluster) findLostMetadata() map[int32]string {
	evidence := map[int32]string{}
	if c.loss != nil {
		for _, id := range slices.Concat(c.loss.Ahead, c.loss.Leftovers) {
			_, registered := c.img.Broker(id)
			if _, isFetching := c.shownLog(id); registered && !isFetching {
				evidence[id] = "it has stopped fetching since it showed that log"
			}
		}
	}
	for id, node := range c.reports() {
		for _, broker := range node.BrokersAhead {
			if c.provesLoss(c.member(id), broker) {
				evidence[broker.ID] = describeAhead(broker)
			}
		}
	}
	for _, id := range c.active.WaitingBrokers {
		// Its fetches show only that it runs. If it has started since the loss, it hangs and serves no client.
		evidence[id] = "it is running, but receives no metadata updates"
	}
	return evidence
}

// provesLoss reports whether the whole quorum lacks the records of a broker, and not just the member that has seen it.
func (c *cluster) provesLoss(seenBy Member, broker report.BrokerAhead) bool {
	// If the broker with this id follows the log, the Fetches were those of another process, or of an earlier one.
	follows := c.active.Brokers[broker.ID].Condition.Serves() && !c.isDummy(broker.ID)
	leaderEnd := c.facts.LeaderEnd
	if follows || !c.hasLeader() || leaderEnd.EndOffset == 0 {
		return false
	}

	switch {
	case broker.OtherCluster:
		// Emptied controllers may make up a new cluster id. Beside brokers of their own, this one is only a stray.
		return !c.hasRealBrokers()
	case broker.Diverged && seenBy.CaughtUp:
		return true
	case broker.End.Epoch == leaderEnd.Epoch:
		return broker.End.EndOffset > leaderEnd.EndOffset
	}
	return broker.End.Epoch > leaderEnd.Epoch
}

// isDummy reports whether a broker is registered, but has no process.
func (c *cluster) isDummy(id int32) bool {
	b, registered := c.img.Broker(id)
	return registered && b.Manual()
}

// hasRealBrokers reports whether a broker with a process is registered.
func (c *cluster) hasRealBrokers() bool {
	for b := range c.img.Brokers() {
		if !b.Manual() {
			return true
		}
	}
	return false
}

func describeAhead(broker report.BrokerAhead) string {
	text := fmt.Sprintf("it is running at %s and has metadata up to offset %d of epoch %d",
		broker.Host, broker.End.EndOffset, broker.End.Epoch)
	if broker.OtherCluster {
		text += ", under another cluster id"
	}
	return text
}

// knowsLostRecords reports whether a broker has metadata records that the controllers lack.
func (c *cluster) knowsLostRecords(broker int32) bool { return c.lostMetadata[broker] != "" }

var brokerKnowsLostRecordsCheck = definition{
	code: "BROKER_KNOWS_LOST_RECORDS", severity: Failure,
	meaning: `A broker's metadata log is ahead of the quorum's, for example after a restore from a backup or a start on empty
		volumes. The broker keeps serving clients, but receives no more metadata.

		The check includes unregistered brokers seen by any controller. A broker with another cluster id counts only while no real
		broker is registered; otherwise it appears under {BROKER_REFUSED}.`,
	action: `**Do not restart the broker yet**: it may hold the only copy of that metadata. Other checks withhold remedies that
		would restart it. [Decide whether to keep the metadata](recover/disasters.md#a-brokers-metadata-log-is-ahead).
		Once you have accepted the loss, [reset the broker](recover/disasters.md#reset-the-brokers).`,
}

func (c *cluster) checkLostMetadata(checks *checkList) {
	var found finding
	for id, evidence := range byNode(c.lostMetadata) {
		found.addNode(kindBroker, id, evidence)
	}

	summary := found.subjectWith("has a metadata log that is", "have metadata logs that are") +
		" ahead of the quorum's: the controllers have lost metadata."
	fix := found.remedyForAll(ResetMetadata)
	if !c.hasRealBrokers() {
		summary += " No broker is registered, so the controllers may have started on empty directories."
		fix.hint = "If the controllers' old volumes exist, stop all controllers and start them on the old volumes. " +
			"If not, see " + restoreRunbook + ". " +
			"If this is meant to be a new cluster, the listed brokers belong to another one; " +
			"correct their controller.quorum.bootstrap.servers."
	}
	checks.add(brokerKnowsLostRecordsCheck, found, summary, fix)
}

// stoppingActions are the actions whose sentences ask to stop or restart a broker.
var stoppingActions = []Action{
	FixBroker, RestartBroker, FixLogin, AlignListeners, Uncordon, ReturnDisk, RepairDisk, FixAddress, SetRack, EndGoals,
	ForgetAddress, AuthorizeBrokers,
}

// endangersLastCopy reports whether an action would stop a broker that may have the last copy of some metadata. If the
// directories of a majority are lost, any broker may be ahead of the remaining controllers.
func (c *cluster) endangersLastCopy(action Action, broker int32) bool {
	if !slices.Contains(stoppingActions, action) {
		return false
	}
	return c.knowsLostRecords(broker) || c.needsRecovery()
}

// protectLastCopies replaces each remedy that would stop such a broker. The usual one applies again once the
// metadata is safe.
func (c *cluster) protectLastCopies(checks checkList) {
	endangers := func(t task) bool { return t.kind == kindBroker && c.endangersLastCopy(t.action, t.id) }
	stopsUnknownBroker := func(t task) bool { return t.action == FixBroker || t.action == FixLoginAtHost }

	for i := range checks {
		fix := &checks[i].fix
		if fix.has(endangers) {
			*fix = newRemedy(KeepBrokers, noNode)
		}

		// Brokers whose users are lost cannot log in, and so cannot show what they know.
		if fix.has(stopsUnknownBroker) && !c.hasRealBrokers() {
			fix.hint = strings.TrimSpace(fix.hint + " However, if this cluster used to have brokers, its controllers have lost " +
				"their data: leave the brokers running, and see " + restoreRunbook + ".")
		}
	}
}
