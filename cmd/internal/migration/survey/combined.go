package survey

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

// addCombined adds the nodes of both kinds that a node beside combined nodes knows.
func (s *survey) addCombined(c *Controller, known *takeover.Combined) {
	c.takingOver = known.Step != "" || known.Retired
	for _, v := range slices.Concat(known.Peers, known.Nodes) {
		s.add(v.ID, v.Address)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, v := range known.Nodes {
		s.combined[v.ID] = true
	}
	for _, v := range known.Peers {
		s.yaktAddrs[v.Address] = true
	}
	maps.Copy(s.listeners, known.Listeners)
}

// askRoles finds out whether one of Apache's controllers is a broker too. It needs DESCRIBE_CONFIGS.
func (s *survey) askRoles(ctx context.Context, c *Controller) {
	req := &kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(c.NodeID)), ConfigNames: []string{"process.roles"},
	}}}
	ctx, cancel := context.WithTimeout(ctx, min(requestTimeout, s.cluster.Timeout))
	defer cancel()
	resp, err := s.cluster.Request(ctx, c.Address, req)
	if err != nil {
		return
	}
	for _, r := range resp.(*kmsg.DescribeConfigsResponse).Resources {
		for _, roles := range r.Configs {
			c.Combined = roles.Value != nil && strings.Contains(*roles.Value, "broker")
		}
	}
}

// markCombined recognizes the combined nodes. Their log keeps the registrations of earlier take-overs, so a silent
// address beside them only counts if somebody still names it.
func (s *survey) markCombined(ctx context.Context) {
	beside := false
	for _, c := range s.found {
		if c.Combined = s.combined[c.NodeID]; !c.Combined && c.Runs == takeover.Apache && c.NodeID >= 0 {
			s.askRoles(ctx, c)
		}
		beside = beside || c.Combined
	}
	maps.DeleteFunc(s.found, func(addr string, c *Controller) bool {
		return beside && c.Runs == agreement.Silent && !c.Combined && !c.Votes && !s.yaktAddrs[addr] &&
			!slices.Contains(s.cluster.Servers, addr)
	})
}

// describeCombined completes a report with combined nodes. A former voter whose broker follows YAKt without a
// controller is a plain broker by now, and is left out.
func (s *survey) describeCombined(r *Report) {
	for _, c := range r.Controllers {
		if r.hasCombined = r.hasCombined || c.Combined; c.Combined && c.Votes && c.facts.Follows {
			r.Followed = append(r.Followed, c.NodeID)
		}
	}
	if r.Active != takeover.Running {
		return
	}
	r.Controllers = slices.DeleteFunc(r.Controllers, func(c Controller) bool {
		return c.Combined && c.Runs != takeover.Apache && slices.Contains(r.Followed, c.NodeID)
	})
	var servers []string
	for _, c := range r.Controllers {
		if c.Votes {
			servers = append(servers, c.Address)
		}
	}
	for i, c := range r.Controllers {
		if !c.Combined || c.Runs != takeover.Apache {
			continue
		}
		listeners := s.listeners[c.NodeID]
		if listeners == nil {
			listeners = []string{"# remove the controller's entry from listeners and advertised.listeners"}
		}
		r.Controllers[i].PlainBroker = slices.Concat([]string{"process.roles=broker"}, listeners, []string{
			"controller.quorum.bootstrap.servers=" + strings.Join(servers, ","),
			"# remove controller.quorum.voters and controller.quorum.auto.join.enable",
		})
	}
}

// nextBeside is NextStep for combined nodes, and YAKt's nodes beside them.
func (r *Report) nextBeside() (step string, complete bool) {
	find := func(is func(Controller) bool) (c Controller, ok bool) {
		if i := slices.IndexFunc(r.Controllers, is); i >= 0 {
			return r.Controllers[i], true
		}
		return c, false
	}
	runs := func(role takeover.Role) (Controller, bool) {
		return find(func(c Controller) bool { return !c.Combined && c.Runs == role })
	}
	old, oldIsDown := find(func(c Controller) bool {
		return c.Combined && (c.Runs != takeover.Apache || r.Active != "" && !c.facts.Follows)
	})
	down, isDown := runs(agreement.Silent)
	waiting, waits := runs(takeover.Waiting)
	for _, c := range r.Controllers {
		if c.Runs == takeover.Waiting && c.facts.Epoch > waiting.facts.Epoch { // the newest log has the best chance
			waiting = c
		}
	}
	blocked, blocks := find(func(c Controller) bool { return c.facts.Blocks })
	busy, attempts := find(func(c Controller) bool { return c.takingOver })
	_, isBack := runs(agreement.HandedBack)
	_, goesBack := runs(agreement.HandingBack)
	stale, hasLog := runs(takeover.Running)
	command := "`yakt migrate take-over --server " + waiting.Address
	switch {
	case r.Active == takeover.Apache && isBack:
		return "The combined nodes lead again. Stop and disable YAKt's nodes. To take over once more instead, " +
			"restart each that has handed back.", false
	case oldIsDown && old.Runs == takeover.Apache && r.Active == takeover.Running:
		return fmt.Sprintf("Node %d runs, but does not follow; restore the network to it. If all combined nodes were formatted "+
			"again, they are a new cluster: then stop YAKt's nodes, and empty their directories.", old.NodeID), false
	case oldIsDown:
		return fmt.Sprintf("Start node %d, or restore the network to it.", old.NodeID), false
	case isDown:
		return fmt.Sprintf("Start YAKt's node at %s with the same flags and directory as before, or restore the "+
			"network to it.", down.Address), false
	case goesBack:
		return "Keep YAKt's nodes running until the combined nodes have a leader; see the lines above.", false
	case attempts:
		return fmt.Sprintf("Wait until node %d has taken over; see its line above. %s", busy.NodeID, lastResortBeside), false
	case r.Active == takeover.Running:
		return r.nextAfterTakeOver()
	case hasLog && r.Active == takeover.Apache:
		return fmt.Sprintf("The combined nodes lead, and node %d has missed the hand-back. Stop it, or let it reach "+
			"them, and it hands back too.", stale.NodeID), false
	case hasLog:
		return stepTexts[agreement.Recover], false
	case !waits:
		return "Nothing, if the cluster stays with Apache's controllers. To migrate, start YAKt's nodes beside the " +
			"combined nodes, as in docs/migration-combined.md, and ask one of them for the status.", false
	case r.Active == "":
		return fmt.Sprintf("If the combined nodes elect no leader within seconds, run %s --yes`. %s", command, lastResortBeside), false
	case blocks:
		return fmt.Sprintf("Node %d is not ready; see its line above.", blocked.NodeID), false
	}
	return fmt.Sprintf("Run %s`, and then the same with --yes.", command), false
}

const lastResortBeside = `If that does not help, see "When the election cannot finish" in docs/migration-combined.md.`

func (r *Report) nextAfterTakeOver() (step string, complete bool) {
	var left []int32
	for _, c := range r.Controllers {
		if c.Combined {
			left = append(left, c.NodeID)
		} else if !c.Votes {
			return strings.ReplaceAll(stepTexts[agreement.AwaitVote], "{node}", strconv.Itoa(int(c.NodeID))), false
		}
	}
	if step, complete = r.nextForBrokers(); !complete || len(left) == 0 {
		return step, complete
	}
	return fmt.Sprintf("YAKt runs the cluster. These nodes are still combined, which keeps the way back open: %s. Once you "+
		"stay with YAKt, restart one after the other with the lines above, and keep its old file. "+
		"Any other broker needs the new addresses first.", idList(left)), false
}
