package agreement

import "slices"

// A Role says what runs at the address of a controller.
type Role string

// The roles. A node reports only the first three itself.
const (
	Apache      Role = "Apache"
	Waiting     Role = "waiting" // YAKt with --take-over, before it is in a quorum
	Running     Role = "YAKt"
	HandingBack Role = "handing back"
	HandedBack  Role = "handed back"
	Silent      Role = "no answer"
)

// Controller is what the status knows of one controller.
type Controller struct {
	Node  int32 // -1: unknown
	Runs  Role
	Epoch int32 // the highest one that a node of YAKt knows
	// LastEpoch is that of a waiting node's log. A host that was never replaced may know a later Epoch.
	LastEpoch int32
	// The active controller has this id among its voters, has lately heard from that voter, or from any
	// replica with this id. A controller that has lost its directory only follows.
	Leads, Listed, Votes, Follows bool
	// A waiting node may tell the operator not to go on. Older releases name no Reason.
	Blocks bool
	Reason Reason
}

// An Action is what the operator should do next.
type Action int

// The actions. Each one but the last concerns one controller.
const (
	StartApache    Action = iota // instead of the node that has handed back
	AwaitHandBack                // which it cannot finish yet
	StartVoter                   // of Apache's quorum, with either program
	Unblock                      // do what the waiting node says, before going on
	AwaitApache                  // which does not know its id yet
	CheckFormat                  // of Apache's controller that does not follow the leader
	AddVoter                     // to Apache's quorum
	StayOrReplace                // Apache's quorum is whole
	Replace                      // Apache's controller with a node that takes over
	MountOrReplace               // the same, unless a waiting node only lacks its volume
	StartNode                    // with --take-over
	ShowHandBack                 // run Apache's controller again, so that a node learns of the hand-back
	FollowAdvice                 // do what the waiting node says
	Recover                      // all nodes run, but have no leader
	AwaitVote                    // the node's /readyz says why it does not vote
	Finished                     // all controllers vote in YAKt's quorum
)

// NextStep returns the next action, and the index of its controller. active is the role of the
// controller that leads, or empty.
func NextStep(all []Controller, active Role) (action Action, index int) {
	has := func(fits func(Controller) bool) bool {
		index = slices.IndexFunc(all, fits)
		return index >= 0
	}
	runs := func(role Role) bool { return has(func(c Controller) bool { return c.Runs == role }) }
	onlyJoins := func(c Controller) bool { return c.Reason == NoLog || c.Reason == Left }
	missedBySome := func(waiting Controller) bool {
		return waiting.Runs == Waiting && waiting.Reason == "" && slices.ContainsFunc(all, func(c Controller) bool {
			return c.Runs == Running && c.Epoch > 0 && migratedBetween(c.Epoch, waiting.Epoch) &&
				!migratedBetween(waiting.LastEpoch, c.Epoch)
		})
	}
	switch {
	case runs(HandedBack):
		action = StartApache
	case runs(HandingBack):
		action = AwaitHandBack
	case active == Apache && has(func(c Controller) bool { return c.Runs == Silent && c.Listed }):
		action = StartVoter
	case active == Apache && has(func(c Controller) bool { return c.Blocks && !c.needsOthers() }):
		action = Unblock
	case has(func(c Controller) bool { return c.Runs == Apache && c.Node < 0 }):
		action = AwaitApache
	case active == Apache && has(func(c Controller) bool { return c.Runs == Apache && !c.Follows }):
		action = CheckFormat
	case active == Apache && has(func(c Controller) bool { return c.Runs == Apache && !c.Votes }):
		action = AddVoter
	case has(func(c Controller) bool { return c.Runs == Apache && !c.Leads }), runs(Apache):
		action = Replace
		if active == Apache && slices.ContainsFunc(all, onlyJoins) {
			action = MountOrReplace
		} else if active == Apache && !slices.ContainsFunc(all, func(c Controller) bool { return c.Runs != Apache }) {
			action = StayOrReplace
		}
	case runs(Silent):
		action = StartNode
	case has(Controller.needsOperator):
		action = FollowAdvice
	case active == "" && has(missedBySome):
		action = ShowHandBack
	case runs(Waiting):
		action = FollowAdvice
	case active != Running:
		action, index = Recover, 0
	case has(func(c Controller) bool { return !c.Votes }):
		action = AwaitVote
	default:
		action = Finished
	}
	return action, index
}

// needsOthers reports whether a waiting node has a reason that ends when YAKt's quorum runs.
func (c Controller) needsOthers() bool {
	return slices.Contains([]Reason{NoLog, Left, Superseded, Bound}, c.Reason)
}

// needsOperator reports whether a waiting node has a reason that only the operator can end.
func (c Controller) needsOperator() bool {
	return slices.Contains([]Reason{OtherVoters, LacksRecords, NotAlone, Vetoed}, c.Reason)
}
