package agreement

// `yakt migrate status` asks what runs at the address of each controller, and tells the operator one thing to do. This
// file chooses that step, for a take-over by YAKt and for a rollback to Apache's controllers. Package inspection collects
// the facts, and has the words for each action.

import "slices"

// A Role says what runs at the address of a controller.
type Role string

// The roles. A node reports only the first three itself.
const (
	// Apache is one of Apache's controllers.
	Apache Role = "Apache"
	// Waiting is a node of YAKt with --take-over, before it is in a quorum.
	Waiting Role = "waiting"
	// RoleYAKt is a node of YAKt that has a log, or is joining a quorum.
	RoleYAKt Role = "YAKt"
	// HandingBack is a node that knows of a rollback, but has not finished its part.
	HandingBack Role = "handing back"
	// HandedBack is a node that has finished its part of a rollback, and only reports that.
	HandedBack Role = "handed back"
	// Silent is an address at which nothing answers.
	Silent Role = "no answer"
)

// Controller is what the status knows of one controller.
type Controller struct {
	// Node is the node id, or -1 if it is unknown.
	Node int32
	Runs Role
	// Epoch is the highest leader epoch that a node of YAKt knows.
	Epoch int32
	// LastEpoch is the epoch of the last batch in a waiting node's log. A host that was never replaced may know a
	// later Epoch.
	LastEpoch int32
	// End is the end offset of a waiting node's log.
	End int64
	// VoterInOwnLog means that a waiting node's log has that node's directory among the voters.
	VoterInOwnLog bool

	// Leads means that this is the active controller.
	Leads bool
	// Listed means that the active controller has this node id among its voters.
	Listed bool
	// Votes means that the active controller has lately heard from that voter.
	Votes bool
	// Follows means that the active controller has lately heard from any replica with this node id. A controller that
	// has lost its directory follows, but does not vote.
	Follows bool

	// Blocks means that a waiting node tells the operator not to go on.
	Blocks bool
	// Reason is why a waiting node does not go on.
	Reason Reason
}

// An Action is what the operator should do next.
type Action int

// The actions. Each one but the last concerns one controller.
const (
	// StartApache is to start Apache's controller instead of a node that has handed back.
	StartApache Action = iota
	// AwaitRollback is to wait for a node that cannot finish its rollback yet.
	AwaitRollback
	// StartVoter is to start a voter of Apache's quorum, with either program.
	StartVoter
	// Unblock is to do what a waiting node says, before going on.
	Unblock
	// AwaitApache is to wait for one of Apache's controllers that does not tell its id yet.
	AwaitApache
	// CheckFormat is to find out whether one of Apache's controllers, which does not follow the leader, was formatted again.
	CheckFormat
	// AddVoter is to add a controller to the voters of Apache's quorum.
	AddVoter
	// StayOrReplace is to do nothing, since Apache's quorum is whole, or to begin a migration.
	StayOrReplace
	// Replace is to replace one of Apache's controllers with a node that takes over.
	Replace
	// MountOrReplace is to mount the volume that a waiting node lacks, and to Replace only if that is lost.
	MountOrReplace
	// StartNode is to start a node with --take-over.
	StartNode
	// ShowRollback is to run Apache's controller again, so that a node learns of the rollback that it has missed.
	ShowRollback
	// FollowAdvice is to do what a waiting node says.
	FollowAdvice
	// Recover is to find out why the nodes have no leader, although all of them run.
	Recover
	// AwaitVote is to wait for a node that does not vote yet. Its /readyz says why.
	AwaitVote
	// Finished means that all controllers vote in YAKt's quorum.
	Finished
)

// A rule calls for an action on the first controller to which it applies.
type rule struct {
	action    Action
	appliesTo func(Controller) bool
}

// NextStep returns the next action, and the index of its controller, which is -1 for Finished. active is the role of
// the controller that leads, or empty.
func NextStep(all []Controller, active Role) (action Action, index int) {
	for _, r := range rules(all, active) {
		i := slices.IndexFunc(all, r.appliesTo)
		if i >= 0 {
			return r.action, i
		}
	}

	// No rule applies, so all controllers run YAKt.
	if active != RoleYAKt {
		return Recover, 0
	}
	nonVoter := slices.IndexFunc(all, func(c Controller) bool { return !c.Votes })
	if nonVoter >= 0 {
		return AwaitVote, nonVoter
	}
	return Finished, -1
}

// rules returns the rules for controllers that do not run in YAKt's quorum, the most urgent one first.
func rules(all []Controller, active Role) []rule {
	apacheLeads := active == Apache
	replace := replaceAction(all, active)

	return []rule{
		// A rollback cannot be undone, so it is finished first.
		{StartApache, runs(HandedBack)},
		{AwaitRollback, runs(HandingBack)},

		// Apache's quorum is made whole before it loses another voter.
		{StartVoter, func(c Controller) bool { return apacheLeads && c.Runs == Silent && c.Listed }},
		{Unblock, func(c Controller) bool { return apacheLeads && c.Blocks && !c.needsOthers() }},
		{AwaitApache, func(c Controller) bool { return c.Runs == Apache && c.Node < 0 }},
		{CheckFormat, func(c Controller) bool { return apacheLeads && c.Runs == Apache && !c.Follows }},
		{AddVoter, func(c Controller) bool { return apacheLeads && c.Runs == Apache && !c.Votes }},

		// Apache's leader is replaced last, which gives the shortest pause.
		{replace, func(c Controller) bool { return c.Runs == Apache && !c.Leads }},
		{replace, runs(Apache)},

		// None of Apache's controllers is left.
		{StartNode, runs(Silent)},
		{FollowAdvice, Controller.needsOperator},
		{ShowRollback, func(c Controller) bool { return active == "" && c.shouldShowRollback(all) }},
		{FollowAdvice, runs(Waiting)},
	}
}

// runs returns a test for the controllers with a role.
func runs(role Role) func(Controller) bool {
	return func(c Controller) bool { return c.Runs == role }
}

// replaceAction returns the action for the next of Apache's controllers. While Apache still has a leader, the operator
// may have a better choice than to replace it.
func replaceAction(all []Controller, active Role) Action {
	if active != Apache {
		return Replace
	}

	lacksVolume := func(c Controller) bool { return c.Reason == NoLog || c.Reason == Left }
	if slices.ContainsFunc(all, lacksVolume) {
		return MountOrReplace
	}

	isNotApache := func(c Controller) bool { return c.Runs != Apache }
	if !slices.ContainsFunc(all, isNotApache) {
		return StayOrReplace
	}
	return Replace
}

// shouldShowRollback reports whether this node is the best one to show a rollback that others have missed.
func (c Controller) shouldShowRollback(all []Controller) bool {
	isBetter := func(other Controller) bool { return other.isLikelierVoter(c) && other.hasRollbackThatOthersMissed(all) }
	return c.hasRollbackThatOthersMissed(all) && !slices.ContainsFunc(all, isBetter)
}

// isLikelierVoter compares two waiting nodes, because only a voter's directory proves a rollback. An observer's log may be as
// new as a voter's, and a node with an older log may have missed its own removal.
func (c Controller) isLikelierVoter(other Controller) bool {
	if c.VoterInOwnLog != other.VoterInOwnLog {
		return c.VoterInOwnLog
	}
	return compareLogs(c.log(), other.log()) > 0
}

// log returns what the status knows of a waiting node's log.
func (c Controller) log() Log { return Log{Node: c.Node, LastEpoch: c.LastEpoch, End: c.End} }

// hasRollbackThatOthersMissed reports whether this node has handed back and waits to take over again, while another
// one still runs in the quorum from before. That one learns of the rollback only from Apache's controller.
func (c Controller) hasRollbackThatOthersMissed(all []Controller) bool {
	if c.Runs != Waiting || c.Reason != "" {
		return false
	}

	return slices.ContainsFunc(all, func(other Controller) bool {
		if other.Runs != RoleYAKt || other.Epoch <= 0 {
			return false
		}
		knowsLaterMigration := migratedBetween(other.Epoch, c.Epoch)
		// A host whose log is from before the other's quorum was never replaced, and has only heard of an election.
		neverReplaced := migratedBetween(c.LastEpoch, other.Epoch)
		return knowsLaterMigration && !neverReplaced
	})
}

// needsOthers reports whether a waiting node has a reason that ends when YAKt's quorum runs. To wait for such a node
// would stop the migration for ever.
func (c Controller) needsOthers() bool {
	return slices.Contains([]Reason{NoLog, Left, Superseded, Bound}, c.Reason)
}

// needsOperator reports whether a waiting node has a reason that only the operator can end.
func (c Controller) needsOperator() bool {
	return slices.Contains([]Reason{OtherVoters, LacksRecords, NotAlone, Vetoed}, c.Reason)
}
