package health

// This file is about a loss of metadata that is still open: some broker may have newer metadata than the controllers, and no
// operator has agreed to lose it. See docs/design/migration.md#no-broker-gets-older-metadata.

import (
	"fmt"
	"slices"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records/collections"
)

const (
	restoreRunbook = `"Restore the metadata" in docs/recover/disasters.md`
	acceptRunbook  = `"Accept the loss" in docs/recover/disasters.md`

	// restoreCommands ends each sentence that asks for a restore.
	restoreCommands = "Stop the controllers, and move their data directories elsewhere. On one of them, preview " +
		"`yakt restore SOURCE -d DIR` with each copy as a SOURCE, and repeat it with --yes; see " + restoreRunbook + "."
	// acceptAsLastResort ends each remedy that prefers another way.
	acceptAsLastResort = "As a last resort, `yakt accept-loss` previews going on without the newer metadata."
)

// shownLog returns the position that a running broker has shown without getting records.
func (c *cluster) shownLog(broker int32) (_ report.ShownLog, found bool) {
	i := slices.IndexFunc(c.active.ShownLogs, func(log report.ShownLog) bool { return log.Broker == broker })
	if i < 0 {
		return report.ShownLog{}, false
	}
	return c.active.ShownLogs[i], true
}

var metadataLostCheck = definition{
	code: "METADATA_LOST", severity: Failure,
	meaning: `The controllers have been restored, or have started on older volumes. A broker has newer metadata, or may have, because
		it is down or has no metadata log. [Some or all brokers](recover/disasters.md#a-brokers-metadata-log-is-ahead) get no metadata
		meanwhile. The check lists what each broker has shown, also if it has exited since.`,
	action: `If a broker is ahead, [restore the metadata](recover/disasters.md#restore-the-metadata) from its log. Start the brokers that
		are down, with their directories as they are. As a last resort, [accept the loss](recover/disasters.md#accept-the-loss).`,
}

// checkOpenLoss fails until all brokers have shown that they have no newer metadata, or an operator has accepted its loss.
func (c *cluster) checkOpenLoss(checks *checkList) {
	loss := c.loss
	if !loss.IsOpen() {
		return
	}

	var found finding
	for _, id := range c.brokersOfLoss() {
		found.addNode(kindBroker, id, c.describeLogOf(id))
	}

	summary := "The controllers may have lost metadata, and not all brokers have shown their metadata logs."
	if len(loss.Ahead) > 0 {
		summary = "The controllers have lost metadata that " + nameAll(kindBroker, loss.Ahead) + " had."
	}
	if loss.Followed {
		summary += " Brokers without a metadata log cannot start."
	} else {
		summary += " No broker gets metadata updates; running ones keep serving clients by the leaders that they know."
	}
	checks.add(metadataLostCheck, found, summary, c.remedyForLoss())
}

// brokersOfLoss returns the brokers that an open loss waits for, or that wait for it.
func (c *cluster) brokersOfLoss() []int32 {
	ids := slices.Concat(c.loss.Awaited, c.loss.Ahead)
	for _, log := range c.active.ShownLogs {
		ids = append(ids, log.Broker)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// describeLogOf says what a broker has shown of its metadata log.
func (c *cluster) describeLogOf(broker int32) string {
	log, isFetching := c.shownLog(broker)
	wasAhead := slices.Contains(c.loss.Ahead, broker)
	switch {
	case log.Ahead:
		return fmt.Sprintf("its metadata log is ahead, and ends at offset %d of epoch %d", log.End.EndOffset, log.End.Epoch)
	case isFetching && log.End.EndOffset > 0:
		return "it has no newer metadata, and waits for the other brokers"
	case isFetching && wasAhead:
		return "it has discarded a newer metadata log, and waits"
	case isFetching:
		return "it has no metadata log and may have discarded a newer one, so it waits"
	case wasAhead:
		return "its metadata log was ahead, and it no longer fetches; it needs a start once the loss is resolved"
	}
	return "it has not shown its metadata log"
}

// remedyForLoss puts first the way that loses the least.
func (c *cluster) remedyForLoss() remedy {
	loss := c.loss
	if len(loss.Ahead) == 0 {
		return c.remedyForUnknownLogs()
	}

	hasChanged := c.img.Fingerprint() != loss.Fingerprint
	if loss.Followed && hasChanged {
		fix := newRemedy(AcceptLoss, noNode)
		fix.add(ResetMetadata, kindBroker, loss.Ahead...)
		fix.ownSentences = map[Action]string{ResetMetadata: "Then " + resetSteps}
		return fix.withHint("The cluster has changed since the loss. A restore from the newer log would lose those changes " +
			"instead, and the other brokers would have to discard their metadata; `yakt restore SOURCE -d DIR` previews both sides.")
	}

	fix := newRemedy(RestoreMetadata, kindBroker, loss.Ahead...)
	fix.caution = describeNewest(loss.Newest)
	if hasChanged {
		return fix.withHint("The controllers' metadata has changed since the loss, so add their old data directory as a SOURCE, " +
			"to see what each side loses. " + acceptAsLastResort)
	}
	return fix.withHint(acceptAsLastResort)
}

// describeNewest names the broker with the newest log. It returns "" if that is unknown.
func describeNewest(newest *image.BrokerLog) string {
	if newest == nil {
		return ""
	}
	return fmt.Sprintf("Broker %d has shown the newest metadata log, up to offset %d of epoch %d.",
		newest.Broker, newest.End.EndOffset, newest.End.Epoch)
}

// remedyForUnknownLogs is remedyForLoss while no broker is known to be ahead.
func (c *cluster) remedyForUnknownLogs() (fix remedy) {
	for _, id := range c.loss.Awaited {
		b, registered := c.img.Broker(id)
		switch log, isFetching := c.shownLog(id); {
		case isFetching && log.End.EndOffset == 0:
			fix.add(ReturnMetadata, kindBroker, id)
		case isFetching || !registered:
		case b.Fenced:
			fix.add(Start, kindBroker, id)
		default:
			fix.add(Wait, kindBroker, id)
		}
	}
	fix.ownSentences = map[Action]string{
		Wait: "Start NODES if not running. A running broker shows its metadata log within seconds.",
	}
	return fix.withHint("If a broker or its metadata log is gone for good, `yakt accept-loss` previews going on without it.")
}

// resetSteps discard the metadata of a broker that is ahead. Any other file of its log directory may have messages.
const resetSteps = "reset NODES: stop all such brokers together, move only the folder __cluster_metadata-0 out of each " +
	"log directory, and start them again; see " + acceptRunbook + "."

// adviseResets lets all checks ask for the reset of brokers whose newer metadata an operator has given up.
func (c *cluster) adviseResets(checks checkList) {
	mayBeNewest := func(t task) bool {
		return t.action == ResetMetadata && (c.loss.IsOpen() || !c.loss.Lists(t.id))
	}
	for i := range checks {
		fix := &checks[i].fix
		if fix.has(func(t task) bool { return t.action == ResetMetadata }) && !fix.has(mayBeNewest) {
			collections.Put(&fix.ownSentences, ResetMetadata, "The loss of the newer metadata has been accepted, so "+resetSteps)
		}
	}
}
