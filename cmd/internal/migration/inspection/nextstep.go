package inspection

// `yakt migrate status` ends with the one thing that the operator should do next. Package agreement chooses that action
// from the state of the controllers, so that its model of a migration can test the choice. This file puts it into words.

import (
	"fmt"
	"strconv"
	"strings"

	"yakt/cmd/internal/migration/agreement"
)

// replace is the ordinary step of a take-over.
const replace = "On node {node}, stop and disable Apache's controller, and run `yakt server --config FILE --take-over`."

// lastResort ends the steps that may not lead on.
const lastResort = `If that does not help, see "When a take-over cannot finish" in docs/recover/disasters.md.`

// stepTexts has the words for each action. {node} and {address} stand for the controller that it concerns.
var stepTexts = map[agreement.Action]string{
	agreement.StartApache:   "On node {node}, stop and disable YAKt, and start Apache's controller.",
	agreement.AwaitRollback: "Wait until node {node} has rolled back; see its line above.",
	agreement.StartVoter: "Start node {node} with `yakt server --take-over` to continue the migration, " +
		"or else with Apache's controller. If its directory is sealed, Apache's controller needs `yakt migrate seal DIR --undo` first.",
	agreement.Unblock: "Do not go on until node {node} shows \"waiting: go on\" above; until then, its line gives the reason.",
	agreement.AwaitApache: "Wait until Apache's controller at {address} has a leader; it may still be starting. " +
		"It needs a majority of the controllers.",
	agreement.CheckFormat: "Node {node} runs Apache's controller, but does not vote or follow; it may still be starting. " +
		"If this lasts, check whether it or the active controller was reformatted. Stop the one that was, and move its files elsewhere.",
	agreement.AddVoter: "Node {node} runs Apache's controller, but does not vote. Stop it, " +
		"or add it with `kafka-metadata-quorum.sh add-controller`. If it has lost its directory, run `remove-controller` first.",
	agreement.StayOrReplace: "Nothing, if the cluster stays with Apache's controllers. To migrate: " + replace,
	agreement.Replace:       replace,
	agreement.MountOrReplace: "Mount the missing volume of the waiting node; its line above names the directory. " +
		"Only if it is permanently lost: " + replace,
	agreement.StartNode: "Start the controller at {address} with `yakt server --config FILE --take-over`.",
	agreement.ShowRollback: "Another YAKt node has missed the rollback, and learns of it only from Apache's controller. " +
		"On node {node}, stop YAKt, run `yakt migrate seal DIR --undo` if its directory is sealed, " +
		"and start Apache's controller. " + lastResort,
	agreement.FollowAdvice: "Node {node} waits; its line above gives the reason. " + lastResort,
	agreement.Recover: "Wait until the nodes have a leader; their /readyz says why they have none. If a majority has lost its data, see " +
		"\"Recover from quorum loss\" in docs/recover/disasters.md.",
	agreement.AwaitVote: "Wait until node {node} votes; its /readyz says why it does not. If it still " +
		"waits to join after a minute, restart it.",
}

// nextStep returns the next step, and whether the migration to YAKt is complete.
func (r *Report) nextStep() (step string, complete bool) {
	if r.Unsupported != "" {
		return r.nextForUnsupported(), false
	}
	if r.hasCombined {
		return r.nextBeside()
	}

	var all []agreement.Controller
	for _, c := range r.Controllers {
		all = append(all, c.allFacts())
	}
	action, i := agreement.NextStep(all, r.Active)
	if action == agreement.Finished {
		return r.nextForBrokers()
	}

	c := r.Controllers[i]
	if text, ok := r.strimziStep(action, c); ok {
		return text, false
	}
	placeholders := strings.NewReplacer("{node}", strconv.Itoa(int(c.NodeID)), "{address}", c.Address)
	return placeholders.Replace(stepTexts[action]), false
}

// nextForUnsupported returns the next step beside a release that YAKt does not support. Each further replacement would
// bring Apache's quorum closer to losing its majority, and YAKt would not take over.
func (r *Report) nextForUnsupported() string {
	step := fmt.Sprintf("Do not replace any controller: %s.", r.Unsupported)
	for _, c := range r.Controllers {
		if c.Runs == agreement.Waiting && !r.hasCombined {
			step += fmt.Sprintf(" On node %d, stop YAKt and start Apache's controller again.", c.NodeID)
		}
	}
	return step
}

// allFacts returns a controller as package agreement takes it.
func (c Controller) allFacts() agreement.Controller {
	facts := c.facts
	facts.Node = c.NodeID
	facts.Runs = c.Runs
	facts.Leads = c.Leads
	facts.Listed = c.Votes // Here, Votes only means that the leader lists the voter.
	return facts
}

// nextForBrokers returns the next step once all controllers run YAKt.
func (r *Report) nextForBrokers() (step string, complete bool) {
	switch {
	case len(r.Lost) > 0:
		return fmt.Sprintf("The metadata log of the brokers %s is ahead of the quorum's. Do not restart them, and see \"After a "+
			"migration from the wrong directory\" in docs/recover/disasters.md.", idList(r.Lost)), false
	case len(r.Missing) > 0:
		return fmt.Sprintf("Start the brokers %s. If they run, give them a minute to find the new controllers, and then check that their "+
			"static config lists a controller's address.", idList(r.Missing)), false
	}
	return "Nothing. YAKt runs the cluster, and no Apache controller is left to replace.", true
}

// idList returns node ids with commas between them.
func idList(ids []int32) string {
	var texts []string
	for _, id := range ids {
		texts = append(texts, strconv.Itoa(int(id)))
	}
	return strings.Join(texts, ", ")
}
