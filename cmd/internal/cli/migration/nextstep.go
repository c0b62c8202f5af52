package migration

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"text/tabwriter"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/migration/handback"
	"yakt/cmd/internal/migration/takeover"
)

// next returns the next step, and whether the migration to YAKt is complete.
func (r *progressReport) next() (step string, complete bool) {
	var c controllerState
	has := func(fits func(controllerState) bool) bool {
		i := slices.IndexFunc(r.Controllers, fits)
		if i >= 0 {
			c = r.Controllers[i]
		}
		return i >= 0
	}
	runs := func(role takeover.Role) bool { return has(func(c controllerState) bool { return c.Runs == role }) }
	notApache := func(c controllerState) bool { return c.Runs != takeover.Apache }
	observes := func(c controllerState) bool { return c.Runs == takeover.Apache && !c.Votes }
	const replace = "On node %d, stop Apache's controller for good, and run `yakt server --config FILE --take-over`."
	switch {
	case runs(givenBack):
		return fmt.Sprintf("On node %d, stop YAKt for good, and start Apache's controller.", c.NodeID), false
	case runs(handback.Unfinished):
		return fmt.Sprintf("Wait until node %d has handed back; see its line above.", c.NodeID), false
	case r.Active == takeover.Apache && has(func(c controllerState) bool { return c.blocks }):
		return fmt.Sprintf("Do not go on until node %d says so.", c.NodeID), false
	case r.Active == takeover.Apache && has(func(c controllerState) bool { return c.Runs == silent && c.Votes }):
		return fmt.Sprintf("Start node %d with `yakt server --take-over`, or with Apache's controller. If its directory "+
			"is sealed, Apache needs `yakt migrate seal DIR --undo` first.", c.NodeID), false
	case has(func(c controllerState) bool { return c.Runs == takeover.Apache && c.NodeID < 0 }):
		return fmt.Sprintf("Wait until Apache's controller at %s has a leader; it may still be starting.", c.Address), false
	case r.Active == takeover.Apache && has(observes):
		return fmt.Sprintf("Node %d runs Apache's controller, but does not vote. Add it with "+
			"`kafka-metadata-quorum.sh add-controller`, or stop it.", c.NodeID), false
	case has(func(c controllerState) bool { return c.Runs == takeover.Apache && !c.Leads }), runs(takeover.Apache):
		step = fmt.Sprintf(replace, c.NodeID)
		if r.Active == takeover.Apache && !slices.ContainsFunc(r.Controllers, notApache) {
			step = "Nothing, if the cluster stays with Apache's controllers. To migrate: " + step
		}
		return step, false
	case runs(silent):
		return fmt.Sprintf("Start the controller at %s with `yakt server --config FILE --take-over`.", c.Address), false
	case runs(takeover.Waiting):
		return fmt.Sprintf("Node %d waits; see its line above.", c.NodeID), false
	case has(func(c controllerState) bool { return !c.Votes }):
		return fmt.Sprintf("Wait until node %d votes; its /readyz says why it does not.", c.NodeID), false
	case len(r.Lost) > 0:
		return fmt.Sprintf("The brokers %s know records that this log lacks. Do not restart them, and see \"After a "+
			"migration from the wrong directory\" in docs/migration-by-hand.md.", idList(r.Lost)), false
	case len(r.Missing) > 0:
		return fmt.Sprintf("Start the brokers %s, or check that their files list a controller's address.",
			idList(r.Missing)), false
	}
	return "Nothing. The migration to YAKt is complete.", true
}

// Text implements cli.Result.
func (r *progressReport) Text(w io.Writer) {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NODE\tADDRESS\tRUNS")
	for _, c := range r.Controllers {
		id, runs := "?", string(c.Runs)
		if c.NodeID >= 0 {
			id = strconv.Itoa(int(c.NodeID))
		}
		if c.Leads {
			runs += ", active"
		}
		if r.Active == c.Runs && !c.Votes {
			runs += ", does not vote"
		}
		if c.Detail != "" {
			runs += ": " + c.Detail
		}
		fmt.Fprintf(table, "%s\t%s\t%s\n", id, cli.Safe(c.Address), cli.Safe(runs))
	}
	table.Flush()
	if r.Active == "" {
		fmt.Fprintln(w, "\nNo controller is active, so topics and configs cannot change.")
	} else {
		fmt.Fprintf(w, "\nBrokers that follow %s: %s\n", r.Active, idList(r.Followed))
	}
	fmt.Fprintf(w, "Next: %s\n", r.Next)
}

func idList(ids []int32) string {
	var names []string
	for _, id := range ids {
		names = append(names, strconv.Itoa(int(id)))
	}
	return cli.List(names)
}
