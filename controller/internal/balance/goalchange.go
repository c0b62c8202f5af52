package balance

// This file applies an operator's change to a copy of the stored goals, and refuses a change that is invalid in itself.
// Whether the brokers can reach the goals is left to propose.go. After a refusal, the copy is of no use.

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/records/collections"
	"yakt/records/text/printed"
)

const (
	// maxDiskLimit is the highest percentage of a disk that an operator may let moves fill.
	maxDiskLimit = 98
	// maxScopePatterns limits the patterns of a scope, because each scan matches each topic against them.
	maxScopePatterns = 100
)

// applyChange changes a state as an operator asks: first the undos, then the new goals, and then the settings.
func applyChange(c *Cluster, s *goals.State, change report.GoalChange) *plan.Refusal {
	if change.LowerReplicas && !slices.ContainsFunc(change.Add, func(g report.Goal) bool { return g.Kind == report.GoalDrain }) {
		return refuse(kerr.InvalidRequest, "Only the drain of a broker can lower replication factors; omit lowerReplicas.")
	}

	for _, g := range change.Undo {
		if refusal := undoGoal(c.Image, s, g); refusal != nil {
			return refusal
		}
	}

	if refusal := checkNotPaused(c, *s, change); refusal != nil && change.Store {
		return refusal
	}
	adds := change.Adds()
	if adds && !s.HasGoal() {
		s.Confirmed = c.Image.Epoch()
	}
	for _, g := range change.Add {
		if refusal := addGoal(c, s, g); refusal != nil {
			return refusal
		}
	}

	// A pause and a resumption also apply to the policies.
	if change.Pause != nil {
		s.Confirmed = c.Image.Epoch()
		if *change.Pause {
			s.Confirmed = 0
		}
		s.PolicyConfirmed = s.Confirmed
	}
	return applySettings(s, change)
}

// applySettings sets the rate, the disk limit and the consent to stalls, which apply to all goals.
func applySettings(s *goals.State, change report.GoalChange) *plan.Refusal {
	if change.Rate != 0 && (change.Rate < printed.MinRate || change.Rate > printed.MaxRate) {
		return refuse(kerr.InvalidRequest, "A rate of %d bytes/s is out of range; use 1 KiB to 1 TiB.", change.Rate)
	}
	if change.DiskLimit < 0 || change.DiskLimit > maxDiskLimit {
		return refuse(kerr.InvalidRequest, "A disk limit of %d %% is out of range; use 1 to 98.", change.DiskLimit)
	}
	if refusal := checkHasEffect(s, change); refusal != nil {
		return refusal
	}

	if change.Rate != 0 {
		s.Rate = change.Rate
	}
	if change.DiskLimit != 0 {
		s.MaxFillPercent = change.DiskLimit
	}

	// A new goal needs its own consent.
	if len(change.Add) > 0 {
		s.AcceptStalls = false
	}
	if change.AcceptStalls {
		s.AcceptStalls = true
	}
	return nil
}

// checkNotPaused refuses a new goal while the others are paused. All goals are paused together, so it would either not run, or
// resume goals that nobody has looked at.
func checkNotPaused(c *Cluster, s goals.State, change report.GoalChange) *plan.Refusal {
	if !change.Adds() || change.Pause != nil || !s.Paused(c.Image) {
		return nil
	}
	return refuse(kerr.PolicyViolation,
		"The balancer's goals (drains, rebalances and similar tasks) are paused. "+
			"Review them with `yakt goals`, then run `yakt goals --resume` or undo them.")
}

// checkHasEffect refuses to store settings without a goal, since they are only stored with one. A pause and a resumption
// always succeed, so that a script for a rolling restart need not know whether anything can move.
func checkHasEffect(s *goals.State, change report.GoalChange) *plan.Refusal {
	if s.HasGoal() || change.Adds() || len(change.Undo) > 0 || !change.Store {
		return nil
	}

	automatic := s.Policies.Automatic()
	if automatic && change.Rate != 0 {
		return refuse(kerr.InvalidRequest, "There is no goal to change, such as a drain or a rebalance; "+
			"for automatic moves, run `yakt policy set %s=%s`.",
			goals.MoveRate, printed.Rate(change.Rate))
	}
	hasSettings := change.Rate != 0 || change.DiskLimit != 0 || change.AcceptStalls
	if change.Pause != nil && (automatic || !hasSettings) {
		return nil
	}
	return refuse(kerr.InvalidRequest, "There is no goal to change; "+
		"start a drain or a rebalance first, or add these flags to the command that starts it.")
}

// checkFields refuses a goal of an unknown kind, and one that lacks a field of its kind or has one of another.
func checkFields(g report.Goal) *plan.Refusal {
	hasBroker := g.Broker != nil
	hasTopicFields := g.Topic != "" || g.Replicas != 0
	hasScope := scopeOf(g) != stored.Scope{}
	hasDirFields := g.Dir != "" || g.LocalMoves != ""

	var valid bool
	switch g.Kind {
	case report.GoalDrainDir:
		knowsRule := slices.Contains([]string{"", report.LocalMovesAccepted, report.LocalMovesNever}, g.LocalMoves)
		valid = hasBroker && g.Dir != "" && knowsRule && !hasTopicFields && !hasScope
	case report.GoalLogDirs:
		valid = !hasBroker && !hasTopicFields && !hasScope
	case report.GoalDrain, report.GoalDemote:
		valid = hasBroker && !hasTopicFields && !hasScope
	case report.GoalReplicas:
		valid = g.Topic != "" && !hasBroker && !hasScope
	case report.GoalRebalance:
		valid = !hasBroker && !hasTopicFields
	default:
		return refuse(kerr.InvalidRequest, "There is no goal %.40q; use drain, drain-dir, demote, rebalance or replicas.", g.Kind)
	}

	// Policy only describes a goal that a policy has set.
	if !valid || g.Policy != "" || (hasDirFields && g.Kind != report.GoalDrainDir) {
		return refuse(kerr.InvalidRequest, "The goal %s has the wrong fields; "+
			"send broker for drain or demote, topic and replicas for replicas, and optionally topics and except for rebalance. "+
			"For drain-dir, send broker and dir, and optionally localMoves with accept or never.", g.Kind)
	}
	return nil
}

func scopeOf(g report.Goal) stored.Scope { return stored.Scope{Topics: g.Topics, Except: g.Except} }

// addGoal adds one goal to a state.
func addGoal(c *Cluster, s *goals.State, g report.Goal) *plan.Refusal {
	if refusal := checkFields(g); refusal != nil {
		return refusal
	}

	switch g.Kind {
	case report.GoalDrain:
		return addDrain(c.Image, s, *g.Broker)
	case report.GoalDrainDir:
		return nil // It needs the broker's answer, so addDiskDrains adds it.
	case report.GoalLogDirs:
		return refuse(kerr.InvalidRequest, "Only a reassignment with log_dirs sets the goal log-dirs.")
	case report.GoalDemote:
		return addDemotion(c.Image, s, *g.Broker)
	case report.GoalRebalance:
		s.Rebalance = true
		s.Scope = scopeOf(g)
		return checkScope(s.Scope)
	default:
		return addFactor(c, s, g.Topic, g.Replicas)
	}
}

// addDrain adds the drain of a broker. That may also be one that is no longer registered, but still has replicas.
func addDrain(img *image.Image, s *goals.State, broker int32) *plan.Refusal {
	_, registered := img.Broker(broker)
	if !registered && !hasReplicas(img, broker) {
		return refuseUnknownBroker(broker)
	}

	// If a policy has set this goal, it is the operator's from now on, and stays when the broker returns.
	delete(s.Repair, broker)
	collections.Put(&s.Drain, broker, true)
	return nil
}

// hasReplicas reports whether any partition has a replica on a broker.
func hasReplicas(img *image.Image, broker int32) (found bool) {
	img.EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) bool {
		found = p.HasReplica(broker)
		return !found
	})
	return found
}

func addDemotion(img *image.Image, s *goals.State, broker int32) *plan.Refusal {
	if _, registered := img.Broker(broker); !registered {
		return refuseUnknownBroker(broker)
	}
	collections.Put(&s.Demote, broker, true)
	return nil
}

// addFactor adds the goal that each partition of a topic has a number of replicas.
func addFactor(c *Cluster, s *goals.State, topic string, factor int) *plan.Refusal {
	t, exists := c.Image.TopicByName(topic)
	if !exists {
		return refuseUnknownTopic(topic)
	}

	if factor < 1 {
		return refuse(kerr.InvalidReplicationFactor, "Topic %s needs a replication factor of at least 1.", t.Name)
	}
	if factor > c.Image.NumBrokers() {
		return refuse(kerr.InvalidReplicationFactor, "The cluster has too few brokers for %d replicas of topic %s; "+
			"add some, or ask for at most %d.", factor, t.Name, c.Image.NumBrokers())
	}

	collections.Put(&s.Factors, t.ID, factor)
	return nil
}

// scopePatterns returns the names and patterns of a scope. It does not split a list further once that is too long.
func scopePatterns(scope stored.Scope) (patterns []string) {
	for _, list := range []string{scope.Topics, scope.Except} {
		if list != "" {
			patterns = append(patterns, strings.SplitN(list, ",", maxScopePatterns+1)...)
		}
	}
	return patterns
}

// checkScope refuses the scope of a rebalance if it is too long.
func checkScope(scope stored.Scope) *plan.Refusal {
	patterns := scopePatterns(scope)
	fitsInConfig := len(scope.Topics)+len(scope.Except) < configs.MaxValue
	if len(patterns) > maxScopePatterns || !fitsInConfig {
		return refuse(kerr.InvalidRequest, "A rebalance takes at most %d names or patterns; use * for several topics.", maxScopePatterns)
	}
	return nil
}

// undoGoal removes one goal from a state.
func undoGoal(img *image.Image, s *goals.State, g report.Goal) *plan.Refusal {
	if refusal := checkFields(g); refusal != nil {
		return refusal
	}

	switch g.Kind {
	case report.GoalDrain:
		return undoDrain(s, *g.Broker)
	case report.GoalDrainDir:
		return undoDiskDrain(s, *g.Broker, g.Dir)
	case report.GoalLogDirs:
		return undoPlacements(s)
	case report.GoalDemote:
		return undoDemotion(s, *g.Broker)
	case report.GoalRebalance:
		return undoRebalance(s, scopeOf(g))
	default:
		return undoFactor(img, s, g.Topic)
	}
}

func undoDrain(s *goals.State, broker int32) *plan.Refusal {
	if s.Repair[broker] {
		return refuse(kerr.PolicyViolation, "The policy %s started this drain because the broker was down, and would start it again. "+
			"Start the broker, stop further moves with `yakt policy hold 2h`, or run `yakt policy set %[1]s=off`.", goals.RepairAfter)
	}
	if !s.Drain[broker] {
		return refuseNoSuchDrain(s, broker)
	}
	delete(s.Drain, broker)
	return nil
}

// undoDemotion removes the demotion of a broker, and notes that the broker is to get its leaders back.
func undoDemotion(s *goals.State, broker int32) *plan.Refusal {
	if s.Sick[broker] && !s.Demote[broker] {
		return refuse(kerr.PolicyViolation, "The policy %s has demoted this broker, and returns its leaders once it has been healthy "+
			"for a while. To return them now, run `yakt policy set %[1]s=off`.", goals.DemoteAfter)
	}
	if !s.Demote[broker] {
		return refuseNotStored()
	}
	delete(s.Demote, broker)
	collections.Put(&s.Return, broker, true)
	return nil
}

// undoRebalance removes the rebalance. If the operator names a scope, it has to be the stored one.
func undoRebalance(s *goals.State, scope stored.Scope) *plan.Refusal {
	if !s.Rebalance {
		return refuseNotStored()
	}
	if scope != (stored.Scope{}) && scope != s.Scope {
		return refuse(kerr.InvalidRequest, "The stored rebalance covers different topics; to undo it, omit --topics and --except.")
	}
	s.Rebalance = false
	s.Scope = stored.Scope{}
	return nil
}

func undoFactor(img *image.Image, s *goals.State, topic string) *plan.Refusal {
	// An undo needs no permission on the topic, so its refusal must not tell whether the topic exists.
	t, exists := img.TopicByName(topic)
	if !exists || s.Factors[t.ID] == 0 {
		return refuseNotStored()
	}
	delete(s.Factors, t.ID)
	return nil
}

func refuseUnknownBroker(broker int32) *plan.Refusal {
	return refuse(kerr.BrokerIDNotRegistered, "Broker %d is not registered; check the id.", broker)
}

func refuseUnknownTopic(topic string) *plan.Refusal {
	return refuse(kerr.UnknownTopicOrPartition, "Topic %.300q does not exist; check the name.", topic)
}

func refuseNotStored() *plan.Refusal {
	return refuse(kerr.InvalidRequest, "No such goal is stored, so there is nothing to undo; see `yakt goals`. "+
		"The goals of `yakt rebalance` and `yakt replicas` are removed once they are reached.")
}
