package health

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"yakt/controller/query"
)

// byNode yields the reasons of a map in the order of the node ids.
func byNode(reasons map[int32]string) iter.Seq2[int32, string] {
	return func(yield func(int32, string) bool) {
		for _, id := range slices.Sorted(maps.Keys(reasons)) {
			if !yield(id, reasons[id]) {
				return
			}
		}
	}
}

// member returns the zero value for an id that no member has.
func (c *cluster) member(id int32) Member {
	if i := slices.IndexFunc(c.Members, func(m Member) bool { return m.ID == id }); i >= 0 {
		return c.Members[i]
	}
	return Member{}
}

// canCallEachOther reports whether two members can call each other, as far as they say.
func canCallEachOther(a, b Member) bool {
	fails := func(m Member, other int32) bool {
		return m.Node != nil && cmp.Or(m.Node.Uncalled[other], m.Node.Unheard[other]) != ""
	}
	return !fails(a, b.ID) && !fails(b, a.ID)
}

// checkAdmitted comes first. If the node that answers is a copy, the other members are those of its original.
func (c *cluster) checkAdmitted(all *checkList) {
	var f finding
	severity := Warning
	c.eachNode(func(id int32, n *Node) {
		if n.Unadmitted != "" {
			f.addNode("controller", id, n.Unadmitted)
		}
	})
	summary := f.subjectWith("has", "have") + " another address than before, and no leader has admitted that."
	if slices.Contains(f.ids, c.NodeID) {
		severity, summary = Failure, summary+" The other checks describe the controllers at the old addresses."
	}
	all.add("CONTROLLER_NOT_ADMITTED", severity, f, summary, f.remedyForAll(ListAddresses).withHint(
		"If only this node has moved, follow CONTROLLER_MOVED in the status of another controller."))
}

// takenForCopy reports whether a node is set aside as a copy, and not for its log. Each release begins
// that reason with the same words.
func takenForCopy(why string) bool { return strings.HasPrefix(why, "it is a copy: ") }

func (c *cluster) checkLogs(all *checkList) {
	var judged, differing finding
	var r remedy
	var hints []string
	addJudged := func(id int32, why string) {
		judged.addNode("controller", id, why)
		if takenForCopy(why) {
			r.add(Readmit, "controller", id)
			command := query.Command("quorum readmit", []string{fmt.Sprint(id, "/", c.member(id).Address)})
			hints = append(hints, fmt.Sprintf("For controller %d, that is `%s`.", id, command))
		} else {
			r.add(SetAside, "controller", id)
		}
	}

	for id, why := range byNode(c.SetAside) { // these are no members, so none can be readmitted
		judged.addNode("controller", id, why)
		r.add(SetAside, "controller", id)
	}
	c.eachNode(func(id int32, n *Node) {
		if n.SetAside != "" {
			addJudged(id, n.SetAside)
			return
		}
		for other, how := range byNode(n.Differing) {
			if its := c.member(other).Node; its != nil && its.SetAside != "" {
				continue // it is decided, and this node learns that with its next call
			}
			differing.addNode("controller", id, fmt.Sprintf("compared with controller %d, %s", other, how))
		}
	})
	all.add("CONTROLLER_SET_ASIDE", Failure, judged,
		judged.subjectWith("is set aside, and takes", "are set aside, and take")+" no part in the quorum.",
		r.withHint(strings.Join(hints, " ")))
	all.add("LOGS_DIFFER", Failure, differing, "The committed logs of the controllers differ.", newRemedy(CompareLogs, ""))
}

func (c *cluster) checkStuck(all *checkList) {
	var f finding
	c.eachNode(func(id int32, n *Node) {
		if n.Stuck != "" {
			f.addNode("controller", id, n.Stuck)
		}
	})
	severity := Warning
	if slices.Contains(f.ids, c.LeaderID) {
		severity = Failure
	}
	all.add("CONTROLLER_STUCK", severity, f, f.subjectWith("is", "are")+" stuck.", f.remedyForAll(CheckDisk))
}

// checkStrangers warns only if the quorum lacks a node. A copy beside a whole quorum does no harm.
func (c *cluster) checkStrangers(all *checkList) {
	var moved, copies finding
	var r remedy
	var hint string
	c.eachNode(func(id int32, n *Node) {
		for _, s := range n.Strangers {
			detail := fmt.Sprintf("controller %d refuses node %d there: %s", id, s.ID, s.Why)
			if m := c.member(s.ID); s.Edit == "" || c.controllerServes(c.member(id)) && (m.Reachable || m.Role == "") {
				copies.add("address", s.Address, detail)
				continue
			}
			moved.add("address", s.Address, fmt.Sprintf("%s; to admit it, %s on controller %d", detail, s.Edit, id))
			if c.LeaderID >= 0 { // a restart would cost the majority
				hint = fmt.Sprintf("If the node has moved, run `%s`, which needs no restart. ",
					query.Command("quorum add", []string{fmt.Sprint(s.ID, "/", s.Address)}))
			} else {
				r.add(AdmitAddress, "controller", id)
			}
		}
	})
	all.add("CONTROLLER_MOVED", Warning, moved, "A controller runs at an address at which it is not admitted.",
		r.withHint(hint+"If it runs on a copy of the member's directory, stop it instead."))
	all.add("CONTROLLER_COPY", Note, copies, "A node with the ids of a member runs elsewhere, and is refused.",
		newRemedy(StopCopy, ""))
}

// checkCredentials only notes one that all other voters accept, since their files may differ.
func (c *cluster) checkCredentials(all *checkList) {
	var f, files finding
	severity := Note
	c.eachNode(func(id int32, n *Node) {
		if n.Reload != "" {
			files.addNode("controller", id, n.Reload)
		}
		if n.Credential == "" {
			return
		}
		f.addNode("controller", id, n.Credential)
		if len(n.Uncalled) > 0 || n.NamedVoters > len(c.Members) {
			severity = Warning
		}
	})
	all.add("CREDENTIAL_REFUSED", severity, f,
		f.subjectWith("calls", "call")+" other controllers with a credential that the same settings refuse.",
		f.remedyForAll(FixCredential))
	all.add("CERTIFICATE_NOT_LOADED", Warning, files,
		files.subjectWith("refuses", "refuse")+" a changed key store or trust store. A restart would use it.", files.remedyForAll(FixCredential))
}

func (c *cluster) checkNames(all *checkList) {
	var f finding
	c.eachNode(func(id int32, n *Node) {
		for _, why := range byNode(n.Unresolved) {
			f.addNode("controller", id, why)
		}
	})
	all.add("NAME_UNRESOLVED", Warning, f, f.subjectWith("cannot", "cannot")+" resolve the name of another controller.",
		f.remedyForAll(RepairDNS).withHint("Until then, a node uses the last IP address that has worked."))
}

// checkCalls leaves out the calls of a node that is down, which has a check of its own.
func (c *cluster) checkCalls(all *checkList) {
	var f finding
	heard := map[int32]bool{} // nodes that this one cannot ask, but that another node has just heard
	c.eachNode(func(_ int32, n *Node) {
		for other := range n.Unheard {
			heard[other] = true
		}
	})
	c.eachNode(func(id int32, n *Node) {
		if n.SetAside != "" {
			return
		}
		for other, why := range byNode(n.Uncalled) {
			if m := c.member(other); (m.Reachable || heard[other] || c.Led) && c.controllerCondition(m) != setAside {
				f.addNode("controller", id, fmt.Sprintf("it cannot call controller %d: %s", other, why))
			}
		}
		for other, why := range byNode(n.Unheard) {
			if m := c.member(other); m.Node == nil || m.Node.Uncalled[id] == "" {
				f.addNode("controller", other, fmt.Sprintf("it cannot call controller %d: %s", id, why))
			}
		}
		if n.CutOff && c.LeaderID >= 0 && len(n.Uncalled)+len(n.Unheard) == 0 {
			f.addNode("controller", id, "it has not reached a majority yet")
		}
	})
	all.add("CONTROLLER_CUT_OFF", Warning, f, f.subjectWith("cannot", "cannot")+" call all other controllers.",
		f.remedyForAll(RepairCalls))
}
