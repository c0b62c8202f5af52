package health

// This file checks the quorum as a whole: whether its voters have a leader, whether they can spare one more voter,
// and whether they all have the same log. No topic, leader or ISR can change without a majority of the voters.
//
// A controller is "quarantined" if it has taken itself out of the quorum, and keeps its data. It does so if its log
// differs from the quorum's, or if it finds that it runs on a copy of another member's data directory.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"yakt/records/text/printed"
	"yakt/records/text/shell"
)

// minSafeQuorum is the size of the smallest quorum that survives the failure of a controller.
const minSafeQuorum = 3

// checkQuorum runs the checks of whether the controllers form one quorum with one log, and can work together.
func (c *cluster) checkQuorum(checks *checkList) {
	c.checkFilesLost(checks)
	c.checkNotAdmitted(checks)
	c.checkStaleAnswer(checks)
	c.checkNoQuorum(checks)
	c.checkSetAside(checks)
	c.checkLogsDiffer(checks)
	c.checkOtherClusters(checks)
	c.checkStuck(checks)
	c.checkOtherDirectories(checks)
	c.checkOutdatedMembers(checks)
	c.checkMoved(checks)
	c.checkCopies(checks)
	c.checkCredentialRefused(checks)
	c.checkCertificateNotLoaded(checks, func(int32) bool { return true })
	c.checkUnresolvedNames(checks)
	c.checkCutOff(checks)
}

var staleAnswerCheck = definition{
	code: "STALE_ANSWER", severity: Warning,
	meaning: `The command could not reach the active controller. The responding node is behind or was removed from the quorum,
		so the result may be out of date. A [shadow](migrate/shadow.md) reports why it is behind.`,
	action: `Retry with the active controller's address in {--server}.`,
}

// checkStaleAnswer warns if there is a leader, but the node that answers may lack its newest metadata.
func (c *cluster) checkStaleAnswer(checks *checkList) {
	if !c.hasLeader() || !c.facts.Stale {
		return
	}
	if c.facts.Shadow {
		c.checkShadowBehind(checks)
		return
	}

	var found finding
	found.addNode(kindController, c.facts.NodeID, fmt.Sprintf("its metadata ends at offset %d", c.facts.Offset))

	summary := found.subjectWith("has", "have") + " answered with stale metadata."
	checks.add(staleAnswerCheck, found, summary, newRemedy(AskLeader, kindController, c.facts.LeaderID))
}

// leaderAwaitsSnapshot reports whether the leader can commit nothing until a voter has installed a snapshot. That voter
// answers heartbeats meanwhile, so the leader stays in office.
func (c *cluster) leaderAwaitsSnapshot() bool {
	storesEntries := func(m Member) bool { return (m.Reachable || m.CaughtUp) && !c.getsSnapshot(m) }
	return c.hasLeader() && c.countVoters(c.getsSnapshot) > 0 && c.countVoters(storesEntries) < majority(c.numVoters())
}

var noQuorumCheck = definition{
	code: "NO_QUORUM", severity: Failure,
	meaning: `Quorum loss: there is no active controller, usually because a majority of the voters is down. Brokers keep
		serving their partitions, but topics, leaders and ISRs cannot change, and no broker can start. The same holds while the
		active controller needs a voter that is still receiving a snapshot.`,
	action: `Leave the brokers running. Start the listed controllers **with their data directories**, or repair their network.
		If a majority is reachable, an election takes seconds; if it takes longer, read the controllers' logs.

		Voters with an empty or different data directory do not count, because only an active controller can admit them. Mount
		their original volumes. Use [Recovery](recover/disasters.md) only if most directories are damaged, lost or quarantined.

		A shorter {controller.quorum.voters} does not shrink the quorum. Start the stopped voters again, and
		[remove them one at a time](operate/quorum.md#remove-a-controller).`,
	kafkaHint: "The controllers' logs show why no election succeeds.",
}

func (c *cluster) checkNoQuorum(checks *checkList) {
	if c.hasLeader() && !c.leaderAwaitsSnapshot() {
		return
	}
	if c.facts.QuorumUnknown {
		c.checkQuorumUnknown(checks)
		return
	}

	var found finding
	var fix remedy
	for _, m := range c.facts.Members {
		if m.votes() && !m.Reachable {
			found.addNode(kindController, m.ID, m.Address+": "+m.Silence)
			c.addControllerStep(&fix, m)
		}
	}
	voters := c.numVoters()
	answering := voters - found.total

	// A node that has restarted alone may show no metadata, although its data is intact.
	caveat := "This node will load its metadata from disk once a controller is active."
	if c.facts.Offset != 0 {
		caveat = "Brokers and partitions are shown as of this node's latest metadata."
		fix.hint = `Only if their data directories are lost, see "Recover from quorum loss" in docs/recover/disasters.md.`
	}

	// If no voter is missing, the check names this node.
	if found.total == 0 && !c.facts.Shadow {
		found.addNode(kindController, c.facts.NodeID, "it has not found an active controller")
		fix = found.remedyForAll(Wait)
	}

	var reason string
	switch {
	case c.countVoters(Member.hasLostFiles) > 0:
		// This comes before a recovery, which begins with a stop of all controllers.
		reason = "The voters with intact data directories have not elected a leader"
		fix = remedy{}
		for _, m := range c.facts.Members {
			if m.hasLostFiles() || !m.Reachable {
				c.addControllerStep(&fix, m)
			}
		}
	case c.needsRecovery():
		reason = "Too many voters are quarantined for the rest to elect a leader"
		if c.countVoters(Member.lacksDirectory) > 0 {
			reason = "Too many voters have empty or wrong data directories for the rest to elect a leader"
		}
		fix = newRemedy(c.recoveryAction(), noNode)
	case c.leaderAwaitsSnapshot(), answering >= majority(voters) && c.countVoters(c.getsSnapshot) > 0:
		// An election that seems to be stuck would invite a restart, after which the transfer begins again.
		receiver := c.facts.Members[slices.IndexFunc(c.facts.Members, c.getsSnapshot)].ID
		reason = fmt.Sprintf("The elected leader needs controller %d, which %s", receiver, c.snapshotProgress(receiver))
		fix.add(Wait, kindController, receiver)
		fix.hint = "Do not restart a running controller, because the transfer would start again."
	case answering >= majority(voters):
		reason = "The voters have not elected a leader"
		fix.hint = "An election takes seconds. If it takes longer, check the controllers' logs, disks and network."
	default:
		verb := english.PluralWord(answering, "answers", "answer")
		reason = fmt.Sprintf("Only %d of %s %s", answering, printed.Amount(voters, "voter"), verb)
		fix.hint = strings.TrimSpace(c.shortenedVoterListHint() + " " + fix.hint)
	}
	summary := reason + ", so no topic, leader or ISR can change. "
	checks.addAlways(noQuorumCheck, found, summary+caveat, fix)
}

// shortenedVoterListHint explains a quorum loss that follows an attempt to shrink the quorum by editing the settings. It
// returns "" if no controller lists fewer voters than the quorum has.
func (c *cluster) shortenedVoterListHint() string {
	for id, node := range c.reports() {
		if 0 < node.StaticVoters && node.StaticVoters < c.numVoters() {
			return fmt.Sprintf("Controller %d lists %d of the %d voters in controller.quorum.voters, but that setting does not "+
				"shrink the quorum. Once the voters run again, remove them one at a time with `yakt quorum remove ID`.",
				id, node.StaticVoters, c.numVoters())
		}
	}
	return ""
}

// needsRecovery reports whether so many voters are quarantined for their logs, or lack their directories, that the rest
// is no majority. An empty directory cannot replace them then, because only a leader admits a new member.
func (c *cluster) needsRecovery() bool {
	// An only voter that is quarantined has given way to another restored node, and can join that one.
	voters := c.numVoters()
	if c.hasLeader() || voters <= 1 {
		return false
	}

	withOtherLog := c.countVoters(func(m Member) bool { return m.isQuarantined() && !m.Node.TakenForCopy })
	withoutDirectory := c.countVoters(Member.lacksDirectory)
	return voters-withOtherLog-withoutDirectory < majority(voters)
}

var controllerSetAsideCheck = definition{
	code: "CONTROLLER_SET_ASIDE", severity: Failure,
	meaning: `A controller has quarantined itself. It runs, but does not lead, vote or answer clients, even after a restart.`,
	action: `**Keep its data directory until you know which log is right**, because the majority may be the damaged side.
		{/readyz} and the log give the reason:

		| reason | what to do |
		| --- | --- |
		| Its committed log has diverged from the majority's, or the active controller is missing changes that it committed. | [Choose a side](recover/disasters.md#resolve-a-split-brain). |
		| A backup was restored on several controllers, and another one runs the cluster. | Choose a side in the same way. |
		| It is a clone: the majority reaches another process with the same ids at its address. | Stop it, and [clone with other addresses](operate/quorum.md#clone-a-cluster). If it is the real voter, [readmit it](operate/quorum.md#readmit-a-voter). |`,
}

// checkSetAside fails if a controller is quarantined. A member that was taken for a copy by mistake can return with
// its data. Any other node has to join again with an empty directory.
func (c *cluster) checkSetAside(checks *checkList) {
	var found finding
	var fix remedy

	// These nodes are no members, so none of them can be readmitted.
	for id, reason := range byNode(c.facts.SetAside) {
		found.addNode(kindController, id, reason)
		fix.add(SetAside, kindController, id)
	}

	for id, node := range c.reports() {
		if node.SetAside == "" || node.LostFile != "" { // checkFilesLost reports the latter.
			continue
		}
		found.addNode(kindController, id, node.SetAside)
		if node.TakenForCopy {
			fix.addReadmission(c.member(id))
		} else {
			fix.add(SetAside, kindController, id)
		}
	}

	summary := found.subjectWith("is quarantined and takes", "are quarantined and take") + " no part in the quorum."
	checks.add(controllerSetAsideCheck, found, summary, fix)
}

// quorumCommand returns a command of yakt whose argument is a controller, written as ID/HOST:PORT.
func quorumCommand(name string, id int32, address string) string {
	controller := fmt.Sprint(id, "/", address)
	return shell.Command(name, []string{controller})
}

// addReadmission adds the step that ends the quarantine of a member, with its command.
func (r *remedy) addReadmission(m Member) {
	r.add(Readmit, kindController, m.ID)
	r.addCommand(Readmit, quorumCommand("quorum readmit", m.ID, m.Address))
}

var logsDifferCheck = definition{
	code: "LOGS_DIFFER", severity: Failure,
	meaning: `Split brain: the committed logs of two controllers have diverged, and neither has a majority. Both keep running
		and may give different answers. A standby that differs from the active controller fails {/readyz}.`,
	action: `Run {yakt backup FILE}, and start the controllers that are down so that a majority can decide. If all are running and
		still disagree, stop them, copy each directory, and [recover the quorum](recover/disasters.md#recover-from-quorum-loss) from the one you trust.`,
}

// checkLogsDiffer fails if two controllers have committed different records, and neither is quarantined yet.
func (c *cluster) checkLogsDiffer(checks *checkList) {
	var found finding
	for id, node := range c.reports() {
		if node.SetAside != "" {
			continue
		}
		for other, difference := range byNode(node.Differing) {
			// The other node has already given way, which this one learns with its next call. The remedy of this
			// check would forbid the stop that the remedy of CONTROLLER_SET_ASIDE demands.
			if c.member(other).isQuarantined() {
				continue
			}
			found.addNode(kindController, id, fmt.Sprintf("compared with controller %d, %s", other, difference))
		}
	}

	summary := "Split brain: the controllers' committed logs have diverged."
	checks.add(logsDifferCheck, found, summary, newRemedy(CompareLogs, noNode))
}

var otherClusterCheck = definition{
	code: "OTHER_CLUSTER", severity: Failure,
	meaning: `A controller in this node's configuration has a different cluster id. For example, each node was first started
		without the voter list and formed its own cluster. A controller whose cluster has no brokers also fails {/readyz}.`,
	action: `If the address is a mistake, correct it. Otherwise keep the cluster whose id is in the brokers' {meta.properties}.
		Stop the other controllers, move their data directories away, and start them with empty directories and {-e}.`,
}

// checkOtherClusters fails if a controller in this node's settings belongs to another cluster. That happens if nodes
// were first started without the list of voters, so that each has begun a cluster of its own.
func (c *cluster) checkOtherClusters(checks *checkList) {
	var found finding
	for _, address := range slices.Sorted(maps.Keys(c.facts.OtherClusters)) {
		found.add("address", address, c.facts.OtherClusters[address])
	}

	summary := fmt.Sprintf("%s in this node's configuration %s to another cluster.",
		printed.Amount(found.total, "controller"), english.PluralWord(found.total, "belongs", "belong"))
	checks.add(otherClusterCheck, found, summary, newRemedy(Rejoin, noNode))
}

var nextControllerFailureCheck = definition{
	code: "NEXT_CONTROLLER_FAILURE", severity: Warning, except: exception{Note, "if only one controller is configured"},
	meaning: `One more controller failure would cause {NO_QUORUM}.`,
	action:  `Do not stop any controller. Bring back the missing ones, or add controllers until there are three or five voters.`,
}

// checkNextControllerFailure warns if the majority needs every voter that still serves. For a single controller that
// was never meant to have peers, it is only a note.
func (c *cluster) checkNextControllerFailure(checks *checkList) {
	if c.spareControllers()+c.countVoters(Member.isUnknown) > 0 {
		return
	}

	var found finding
	var fix remedy
	for _, m := range c.facts.Members {
		if c.controllerServes(m) {
			found.addNode(kindController, m.ID, "the majority needs it")
		}
		c.addControllerStep(&fix, m)
	}
	if len(c.facts.OtherClusters) > 0 {
		fix.add(Rejoin, noNode)
	} else if len(c.facts.Members) < minSafeQuorum {
		fix.add(AddControllers, noNode)
	}

	isMeantToBeAlone := c.intendedQuorumSize() == 1
	if isMeantToBeAlone {
		fix.hint = "One controller is enough for development."
	}
	summary := fmt.Sprintf("If %s fails, no topic, leader or ISR can change.", nameAny(kindController, found.ids))
	checks.add(nextControllerFailureCheck.exceptIf(isMeantToBeAlone), found, summary, fix)
}

// intendedQuorumSize returns the number of members, or that of the voters in a member's settings if it is higher.
func (c *cluster) intendedQuorumSize() int {
	size := len(c.facts.Members)
	for _, node := range c.reports() {
		size = max(size, node.NamedVoters)
	}
	return size
}
