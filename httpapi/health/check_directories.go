package health

// This file checks whether each controller runs on the data directory that the quorum knows. A node with an empty
// directory, or with one that it has had earlier, is another voter than the member with its id. Only a leader can let
// it take that member's place.

// lacksDirectory reports whether the member's node runs, but not on the member's directory.
func (m Member) lacksDirectory() bool { return m.EmptyDirectory || m.OtherDirectory }

var controllerOtherDirectoryCheck = definition{
	code: "CONTROLLER_OTHER_DIRECTORY", severity: Warning,
	meaning: `A controller runs on a different data directory than the quorum has recorded. An earlier directory
		[may rejoin automatically](operate/quorum.md#return-to-an-older-volume). If it has not after a minute, the active controller's log says why.`,
	action: `Start the controller on its original volume, or stop it, move the directory away and
		[start with an empty one](operate/quorum.md#replace-a-disk-or-a-machine). **Never delete the directory.** If topics are missing,
		you may need it to [recover the quorum](recover/disasters.md#recover-from-quorum-loss).`,
}

// checkOtherDirectories warns of nodes that run on another directory beside a leader. One whose log the leader can
// verify rejoins within seconds. Any other may have changes that the quorum lacks.
func (c *cluster) checkOtherDirectories(checks *checkList) {
	var found finding
	for _, m := range c.facts.Members {
		if c.hasLeader() && c.controllerCondition(m) == otherDirectory {
			found.addNode(kindController, m.ID, m.Address+": "+m.Silence)
		}
	}

	summary := found.subjectWith("is", "are") + " running on a different data directory than the quorum has recorded."
	checks.add(controllerOtherDirectoryCheck, found, summary, found.remedyForAll(ReplaceDirectory))
}

var controllerOutdatedCheck = definition{
	code: "CONTROLLER_OUTDATED", severity: Warning,
	meaning: `A controller's log is too old to contain the current members and their addresses, so the controller rejects them.`,
	action:  `Add the members to its configuration as the check describes, and restart only this controller, with the same data.`,
}

func (c *cluster) checkOutdatedMembers(checks *checkList) {
	var found finding
	for id, node := range c.reports() {
		for _, stranger := range node.Strangers {
			if c.refusesPresentMember(id, stranger) {
				found.addNode(kindController, id, stranger.Edit)
			}
		}
	}

	summary := found.subjectWith("has an outdated log that is", "have outdated logs that are") + " missing the current members."
	checks.add(controllerOutdatedCheck, found, summary, found.remedyForAll(ListMembers))
}

// refusesPresentMember reports whether a controller that does not follow the leader refuses one that does, at the
// address which the leader has for it. The fault then lies with the one that refuses.
func (c *cluster) refusesPresentMember(refusedBy int32, stranger Stranger) bool {
	refused := c.member(stranger.ID)
	isPresentMember := refused.CaughtUp && normalizeAddress(refused.Address) == normalizeAddress(stranger.Address)
	return c.hasLeader() && isPresentMember && stranger.Edit != "" && !c.member(refusedBy).CaughtUp
}

// isOutdated reports whether checkOutdatedMembers finds a member.
func (c *cluster) isOutdated(m Member) bool {
	if m.Node == nil {
		return false
	}
	for _, stranger := range m.Node.Strangers {
		if c.refusesPresentMember(m.ID, stranger) {
			return true
		}
	}
	return false
}

// recoveryAction returns what a quorum that needsRecovery needs.
func (c *cluster) recoveryAction() Action {
	if c.countVoters(Member.isQuarantined) > 0 {
		return RestoreQuorum
	}
	return RecoverQuorum
}
