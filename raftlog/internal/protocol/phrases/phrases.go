// Package phrases has the texts that are part of the protocol between controllers. Released nodes send or store them in the
// place of a field, and recognize them by their wording, so a change would break a quorum in the middle of its upgrade.
//
// Add none: a new fact gets a field. All other texts are only for people, and may change.
package phrases

const (
	// CloneReason begins the stored reason of a node that is quarantined as a clone, and no other reason. An operator may
	// readmit only such a node.
	CloneReason = "it is a copy: "

	// CalleeQuarantined is the failure of a call to a node that is quarantined. It shows a node that asks to be readmitted that
	// its address leads to it.
	CalleeQuarantined = "its directory is set aside"

	// NoLeader is the whole reason of a node that cannot name a leader. A command then asks the next node.
	NoLeader = "no leader is known"

	// Undecided begins the refusal of a caller that a later connection may show to be a controller. The caller tries again.
	Undecided = "not known yet"

	// NotAMember ends the leader's reply to a node that was removed. The outcome alone does not tell, because any node
	// refuses a caller whose principal is not a controller's.
	NotAMember = " is not a member of the quorum"

	// AdviceToWait is in the reply to a node that only an operator can add. A node that already has this flag goes on.
	AdviceToWait = "--wait"
)
