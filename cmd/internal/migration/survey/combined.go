package survey

// A combined node is both broker and controller. Such nodes are not replaced in a migration: YAKt's nodes start beside
// them, and take over by an election. This file recognizes them in a survey, and chooses the operator's next step for
// such a cluster. See docs/migration-combined.md.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/migration/agreement"
	"yakt/cmd/internal/migration/takeover"
)

// describeConfigsVersion is the version of the request that asks one of Apache's controllers for its roles.
const describeConfigsVersion = 4

// lastResortBeside ends the steps that may not lead on.
const lastResortBeside = `If that does not help, see "When the election cannot finish" in docs/migration-combined.md.`

// addCombined takes the answer of a node beside combined nodes, and adds the nodes of both kinds that it knows.
func (s *survey) addCombined(c *Controller, answer *takeover.Combined) {
	c.takingOver = answer.Step != "" || answer.Retired
	for _, node := range slices.Concat(answer.Peers, answer.Nodes) {
		s.add(node.ID, node.Address)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, node := range answer.Nodes {
		s.combined[node.ID] = true
	}
	for _, peer := range answer.Peers {
		s.yaktAddrs[peer.Address] = true
	}
	maps.Copy(s.listeners, answer.Listeners)
}

// markCombined recognizes the combined nodes. If there are any, it also drops the addresses that are left from earlier
// take-overs.
func (s *survey) markCombined(ctx context.Context) {
	anyCombined := false
	for _, c := range s.found {
		c.Combined = s.combined[c.NodeID]
		if !c.Combined && c.Runs == takeover.Apache && c.NodeID >= 0 {
			c.Combined = s.isAlsoBroker(ctx, c)
		}
		if c.Combined {
			anyCombined = true
		}
	}
	if !anyCombined {
		return
	}

	// The log keeps the registrations of nodes from earlier take-overs. The operator should not be told to start those,
	// so a silent address only counts if somebody still names it.
	maps.DeleteFunc(s.found, func(addr string, c *Controller) bool {
		isMember := c.Combined || c.Votes
		isNamed := s.yaktAddrs[addr] || slices.Contains(s.cluster.Servers, addr)
		return c.Runs == agreement.Silent && !isMember && !isNamed
	})
}

// isAlsoBroker asks one of Apache's controllers for its process.roles. That needs the permission DESCRIBE_CONFIGS.
// Without an answer it returns false.
func (s *survey) isAlsoBroker(ctx context.Context, c *Controller) (isBroker bool) {
	req := &kmsg.DescribeConfigsRequest{
		Version: describeConfigsVersion,
		Resources: []kmsg.DescribeConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker,
			ResourceName: strconv.Itoa(int(c.NodeID)),
			ConfigNames:  []string{"process.roles"},
		}},
	}

	ctx, cancel := context.WithTimeout(ctx, s.timeout())
	defer cancel()
	resp, err := s.cluster.Request(ctx, c.Address, req)
	if err != nil {
		return false
	}

	for _, resource := range resp.(*kmsg.DescribeConfigsResponse).Resources {
		for _, roles := range resource.Configs {
			isBroker = roles.Value != nil && strings.Contains(*roles.Value, "broker")
		}
	}
	return isBroker
}

// describeCombined completes a report with what it says about combined nodes.
func (s *survey) describeCombined(r *Report) {
	for _, c := range r.Controllers {
		if !c.Combined {
			continue
		}
		r.hasCombined = true
		if c.Votes && c.facts.Follows { // The leader lists such a node only as a voter, but its broker follows too.
			r.Followed = append(r.Followed, c.NodeID)
		}
	}
	if r.Active != takeover.Running {
		return
	}

	// A former voter whose broker follows YAKt without a controller is a plain broker by now, and is left out.
	r.Controllers = slices.DeleteFunc(r.Controllers, func(c Controller) bool {
		return c.Combined && c.Runs != takeover.Apache && slices.Contains(r.Followed, c.NodeID)
	})

	var voterAddrs []string
	for _, c := range r.Controllers {
		if c.Votes {
			voterAddrs = append(voterAddrs, c.Address)
		}
	}
	for i, c := range r.Controllers {
		if c.Combined && c.Runs == takeover.Apache {
			r.Controllers[i].PlainBroker = s.plainBrokerLines(c.NodeID, voterAddrs)
		}
	}
}

// plainBrokerLines returns the changes of its properties file that make a combined node a plain broker of YAKt's voters.
func (s *survey) plainBrokerLines(id int32, voterAddrs []string) []string {
	listeners := s.listeners[id]
	if listeners == nil {
		listeners = []string{"# remove the controller's entry from listeners and advertised.listeners"}
	}

	lines := []string{"process.roles=broker"}
	lines = append(lines, listeners...)
	return append(lines,
		"controller.quorum.bootstrap.servers="+strings.Join(voterAddrs, ","),
		"# remove controller.quorum.voters and controller.quorum.auto.join.enable")
}

// nextBeside is NextStep for combined nodes, and YAKt's nodes beside them. The most urgent step comes first.
func (r *Report) nextBeside() (step string, complete bool) {
	_, hasHandedBack := r.findYAKtNode(agreement.HandedBack)
	if hasHandedBack && r.Active == takeover.Apache {
		return "The combined nodes lead again. Stop and disable YAKt's nodes. To take over once more instead, " +
			"restart each that has handed back.", false
	}
	if step, ok := r.nextForAbsentNode(); ok {
		return step, false
	}

	// A hand-back or a take-over that is under way only needs time.
	if _, ok := r.findYAKtNode(agreement.HandingBack); ok {
		return "Keep YAKt's nodes running until the combined nodes have a leader; see the lines above.", false
	}
	if c, ok := r.find(func(c Controller) bool { return c.takingOver }); ok {
		return fmt.Sprintf("Wait until node %d has taken over; see its line above. %s", c.NodeID, lastResortBeside), false
	}

	withLog, anyHasLog := r.findYAKtNode(takeover.Running)
	switch {
	case r.Active == takeover.Running:
		return r.nextAfterTakeOver()
	case anyHasLog && r.Active == takeover.Apache:
		return fmt.Sprintf("The combined nodes lead, and node %d has missed the hand-back. Stop it, or let it reach "+
			"them, and it hands back too.", withLog.NodeID), false
	case anyHasLog:
		return stepTexts[agreement.Recover], false
	}
	return r.nextBeforeTakeOver(), false
}

// nextForAbsentNode returns the step for a node of either kind that is down or cut off, if there is one.
func (r *Report) nextForAbsentNode() (step string, found bool) {
	combined, isAbsent := r.find(func(c Controller) bool {
		isCutOff := r.Active != "" && !c.facts.Follows
		return c.Combined && (c.Runs != takeover.Apache || isCutOff)
	})
	switch {
	case isAbsent && combined.Runs == takeover.Apache && r.Active == takeover.Running:
		return fmt.Sprintf("Node %d runs, but does not follow; restore the network to it. If all combined nodes were formatted "+
			"again, they are a new cluster: then stop YAKt's nodes, and empty their directories.", combined.NodeID), true
	case isAbsent:
		return fmt.Sprintf("Start node %d, or restore the network to it.", combined.NodeID), true
	}

	if down, ok := r.findYAKtNode(agreement.Silent); ok {
		return fmt.Sprintf("Start YAKt's node at %s with the same flags and directory as before, or restore the "+
			"network to it.", down.Address), true
	}
	return "", false
}

// nextBeforeTakeOver returns the next step while no node of YAKt has a log of its own.
func (r *Report) nextBeforeTakeOver() string {
	candidate, anyWaits := r.findYAKtNode(takeover.Waiting)
	if !anyWaits {
		return "Nothing, if the cluster stays with Apache's controllers. To migrate, start YAKt's nodes beside the " +
			"combined nodes, as in docs/migration-combined.md, and ask one of them for the status."
	}

	// The node with the newest copy of the log has the best chance in the election.
	for _, c := range r.Controllers {
		if c.Runs == takeover.Waiting && c.facts.Epoch > candidate.facts.Epoch {
			candidate = c
		}
	}
	command := "yakt migrate take-over --server " + candidate.Address

	if r.Active == "" {
		return fmt.Sprintf("If the combined nodes elect no leader within seconds, run `%s --yes`. %s", command, lastResortBeside)
	}
	if blocked, ok := r.find(func(c Controller) bool { return c.facts.Blocks }); ok {
		return fmt.Sprintf("Node %d is not ready; see its line above.", blocked.NodeID)
	}
	return fmt.Sprintf("Run `%s`, and then the same with --yes.", command)
}

// nextAfterTakeOver returns the next step while YAKt leads. The migration is complete once all of its nodes vote, all
// brokers follow, and no combined node is left.
func (r *Report) nextAfterTakeOver() (step string, complete bool) {
	var stillCombined []int32
	for _, c := range r.Controllers {
		if c.Combined {
			stillCombined = append(stillCombined, c.NodeID)
		} else if !c.Votes {
			return strings.ReplaceAll(stepTexts[agreement.AwaitVote], "{node}", strconv.Itoa(int(c.NodeID))), false
		}
	}

	step, complete = r.nextForBrokers()
	if !complete || len(stillCombined) == 0 {
		return step, complete
	}
	return fmt.Sprintf("YAKt runs the cluster. These nodes are still combined, which keeps the way back open: %s. Once you "+
		"stay with YAKt, restart one after the other with the lines above, and keep its old file. "+
		"Any other broker needs the new addresses first.", idList(stillCombined)), false
}

// find returns the first controller that meets a condition.
func (r *Report) find(condition func(Controller) bool) (Controller, bool) {
	i := slices.IndexFunc(r.Controllers, condition)
	if i < 0 {
		return Controller{}, false
	}
	return r.Controllers[i], true
}

// findYAKtNode returns the first controller with a role, among those that are no combined nodes.
func (r *Report) findYAKtNode(role takeover.Role) (Controller, bool) {
	return r.find(func(c Controller) bool { return !c.Combined && c.Runs == role })
}
