package health

// This file checks where the controllers run, and whether they can call each other.
//
// A process that runs on a copy of a member's data directory has the ids of that member, but may have another log.
// The others cannot tell it from a member that has moved. So they refuse each member at a new address until an
// operator has admitted it there, and report it as a Stranger.

import (
	"fmt"
	"slices"
	"strings"
)

var controllerNotAdmittedCheck = definition{
	code: "CONTROLLER_NOT_ADMITTED", severity: Warning, except: exception{Failure, "on that controller itself"},
	meaning: `A controller runs at a new address that the quorum has not accepted. It knows only the old addresses of its peers,
		so if it is a clone, the rest of its status describes the original cluster.`,
	action: `In a [cloned cluster](operate/quorum.md#clone-a-cluster), or if all controllers have moved, configure only the
		new addresses and restart the controllers. If only one has moved, see {CONTROLLER_MOVED}.`,
}

// checkNotAdmitted warns of controllers that say themselves that they run at a new address, which no leader has
// admitted. It fails if the node that answers is one of them. That node may be a copy, and the other members in its
// answer are then those of its original. For the same reason, this check comes before all others.
func (c *cluster) checkNotAdmitted(checks *checkList) {
	var found finding
	for id, node := range c.reports() {
		if node.Unadmitted != "" {
			found.addNode(kindController, id, node.Unadmitted)
		}
	}

	isThisNode := slices.Contains(found.ids, c.facts.NodeID)
	summary := found.subjectWith("has", "have") + " a new address that the quorum has not accepted."
	if isThisNode {
		summary += " The rest of this report describes the controllers at the old addresses."
	}
	fix := found.remedyForAll(ListAddresses)
	fix.hint = "If only this node has moved, run `yakt status --server HOST:PORT` with the address of another controller, " +
		"and follow its remedy for CONTROLLER_MOVED."
	checks.add(controllerNotAdmittedCheck.exceptIf(isThisNode), found, summary, fix)
}

var controllerMovedCheck = definition{
	code: "CONTROLLER_MOVED", severity: Warning,
	meaning: `A voter is missing at its old address, and a controller with its ids runs at a new one. The quorum cannot tell a
		move from a clone.`,
	action: `[Confirm the new address](operate/quorum.md#move-a-controller), or stop the clone.`,
}

// checkMoved warns of strangers that may be members at a new address, which the quorum lacks.
func (c *cluster) checkMoved(checks *checkList) {
	var found finding
	var fix remedy
	var admitCommands []string
	var moves []Stranger
	for id, node := range c.reports() {
		for _, stranger := range node.Strangers {
			if c.isHarmlessCopy(id, stranger) || c.refusesPresentMember(id, stranger) {
				continue
			}
			moves = append(moves, stranger)
			refusal := describeRefusal(id, stranger)
			detail := fmt.Sprintf("%s; to accept it, %s on controller %d", refusal, stranger.Edit, id)
			found.add("address", stranger.Address, detail)

			// A change of the settings needs a restart. With a member missing already, that would cost the
			// majority. So it is only advised if there is no leader, which could admit the address instead.
			if c.hasLeader() {
				admitCommands = append(admitCommands, quorumCommand("quorum add", stranger.ID, stranger.Address))
			} else {
				fix.add(AdmitAddress, kindController, id)
			}
		}
	}
	fix.hint = admitHint(admitCommands) + "If it runs on a cloned disk, stop it instead. After a move, " +
		"give the brokers the new address, or redirect them by running " +
		"`yakt signpost -a OLD-HOST:PORT --to HOST:PORT,...` at the old address."

	checks.add(controllerMovedCheck, found, describeMoves(moves), fix)
}

// describeMoves returns the summary of CONTROLLER_MOVED. Several controllers may report the same stranger.
func describeMoves(moves []Stranger) string {
	moves = slices.CompactFunc(moves, func(a, b Stranger) bool { return a.ID == b.ID && a.Address == b.Address })
	if len(moves) == 1 {
		return fmt.Sprintf("Controller %d is running at %s, a new address that the quorum has not accepted.", moves[0].ID, moves[0].Address)
	}
	return "Controllers are running at new addresses that the quorum has not accepted."
}

// admitHint advises the commands that admit strangers, in a sentence that ends with a space. Without commands it
// returns "".
func admitHint(commands []string) string {
	// Several controllers may refuse the same stranger.
	sorted := slices.Sorted(slices.Values(commands))
	distinct := slices.Compact(sorted)

	switch len(distinct) {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf("If the node has moved, run `%s`, which needs no restart. ", distinct[0])
	}
	list := strings.Join(distinct, "`, `")
	return fmt.Sprintf("Run the matching command for each node that has moved; no restart is needed: `%s`. ", list)
}

var controllerCopyCheck = definition{
	code: "CONTROLLER_COPY", severity: Note,
	meaning: `The quorum rejected a clone of a voter, because the voter is still running or the clone is missing acknowledged
		changes. The clone does no harm.`,
	action: `Stop or isolate the clone. To replace the voter with it, move its directory away and
		[start it with an empty one](operate/quorum.md#replace-a-disk-or-a-machine).`,
}

// checkCopies reports the strangers that checkMoved leaves out. A copy beside a whole quorum does no harm.
func (c *cluster) checkCopies(checks *checkList) {
	var found finding
	for id, node := range c.reports() {
		for _, stranger := range node.Strangers {
			if c.isHarmlessCopy(id, stranger) {
				found.add("address", stranger.Address, describeRefusal(id, stranger))
			}
		}
	}

	summary := "A clone of a controller is running at another address, and the quorum has rejected it."
	checks.add(controllerCopyCheck, found, summary, newRemedy(StopCopy, noNode))
}

// isHarmlessCopy reports whether a stranger should simply stay refused. That is so if no change of the settings would
// admit it, or if the controller that refuses it serves and misses no member with that id.
func (c *cluster) isHarmlessCopy(refusedBy int32, stranger Stranger) bool {
	if stranger.Edit == "" {
		return true
	}

	original := c.member(stranger.ID)
	isMember := original.Role != ""
	originalIsMissing := isMember && !original.Reachable
	return c.controllerServes(c.member(refusedBy)) && !originalIsMissing
}

// describeRefusal says which controller refuses a stranger, and why.
func describeRefusal(refusedBy int32, stranger Stranger) string {
	return fmt.Sprintf("controller %d rejects node %d at this address: %s", refusedBy, stranger.ID, stranger.Why)
}

var nameUnresolvedCheck = definition{
	code: "NAME_UNRESOLVED", severity: Warning,
	meaning: `A controller cannot resolve a peer's host name. It uses the last working IP address until it restarts. An
		unreachable peer is reported as {CONTROLLER_DOWN} instead, because stopped containers lose their names.`,
	action: `Fix the name or DNS before you restart a controller.`,
}

// checkUnresolvedNames warns of controllers that cannot resolve the host name of another one. Such a node uses the
// last IP address that has worked, but forgets that when it restarts.
//
// Docker removes the name of a stopped container, and Kubernetes that of a pod without an address. So the name of a
// controller that is down shows no fault of DNS. checkControllersDown reports it instead.
func (c *cluster) checkUnresolvedNames(checks *checkList) {
	var found finding
	for id, node := range c.reports() {
		for target, reason := range byNode(node.Unresolved) {
			if c.seemsToRun(target) {
				found.addNode(kindController, id, reason)
			}
		}
	}

	summary := found.subjectWith("cannot", "cannot") + " resolve the name of another controller."
	fix := found.remedyForAll(RepairDNS).withHint("Until then, the controller uses the last working IP address.")
	checks.add(nameUnresolvedCheck, found, summary, fix)
}

// isUnresolved reports whether any node cannot resolve the host name of a controller.
func (c *cluster) isUnresolved(id int32) bool {
	for _, node := range c.reports() {
		if node.Unresolved[id] != "" {
			return true
		}
	}
	return false
}

var controllerCutOffCheck = definition{
	code: "CONTROLLER_CUT_OFF", severity: Warning,
	meaning: `A controller cannot open a connection to another one. Existing connections may still work, but the next election
		may fail. A controller that is cut off from a majority, in either direction, fails {/readyz} and gives up leadership if it can.

		The alert {KafkaControllerCutOff} also fires for a removed controller that is still running. Stop that controller.`,
	action: `Check credentials, DNS, firewalls and the MTU, and do not stop another controller meanwhile. After a pod gets a new
		IP address, the warning lasts until DNS has caught up.`,
}

// checkCutOff warns of controllers that cannot call another one. Changes may go on over the leader's open connections,
// but the next election needs the missing ones. Nodes that are down or quarantined have checks of their own, so
// this one leaves out the calls to them.
func (c *cluster) checkCutOff(checks *checkList) {
	var found finding
	addFailedCall := func(caller, callee int32, reason string) {
		if c.isOutdated(c.member(caller)) || c.isOutdated(c.member(callee)) {
			return // The network works, and CONTROLLER_OUTDATED has the cause.
		}
		found.addNode(kindController, caller, fmt.Sprintf("it cannot connect to controller %d: %s", callee, reason))
	}

	for id, node := range c.reports() {
		if node.SetAside != "" {
			continue
		}

		// These calls from the node fail.
		for callee, reason := range byNode(node.Uncalled) {
			if c.seemsToRun(callee) && !c.member(callee).isQuarantined() {
				addFailedCall(id, callee, reason)
			}
		}

		// These calls to the node fail. Each is listed once, even if both ends report it.
		for caller, reason := range byNode(node.Unheard) {
			if !c.member(caller).reportsFailedCallTo(id) {
				addFailedCall(caller, id, reason)
			}
		}

		noCallHasFailed := len(node.Uncalled) == 0 && len(node.Unheard) == 0
		if node.CutOff && c.hasLeader() && noCallHasFailed {
			found.addNode(kindController, id, "it has not reached a majority yet")
		}
	}

	summary := found.subjectWith("cannot", "cannot") + " connect to one or more other controllers."
	checks.add(controllerCutOffCheck, found, summary, found.remedyForAll(RepairCalls))
}

// seemsToRun reports whether a failed call to a controller has another cause than that the controller is down.
func (c *cluster) seemsToRun(id int32) bool {
	// Facts.Led says that the quorum works although this node cannot ask its members. An unreachable one may then run.
	if c.member(id).Reachable || c.facts.Led {
		return true
	}

	// This node cannot ask the controller. But a node that lists it as Unheard has just called it with success.
	for _, node := range c.reports() {
		if _, answered := node.Unheard[id]; answered {
			return true
		}
	}
	return false
}

// reportsFailedCallTo reports whether the member says that it cannot call another one.
func (m Member) reportsFailedCallTo(other int32) bool {
	return m.Node != nil && m.Node.Uncalled[other] != ""
}

// reportsFailedCallFrom reports whether the member says that another one cannot call it.
func (m Member) reportsFailedCallFrom(other int32) bool {
	return m.Node != nil && m.Node.Unheard[other] != ""
}

// canCallEachOther reports whether calls between two members work in both directions, as far as the two say.
func canCallEachOther(a, b Member) bool {
	aComplains := a.reportsFailedCallTo(b.ID) || a.reportsFailedCallFrom(b.ID)
	bComplains := b.reportsFailedCallTo(a.ID) || b.reportsFailedCallFrom(a.ID)
	return !aComplains && !bComplains
}
