//go:build linux

package hunt

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// outage is the longest time without a successful change while the faults of a round were in force.
type outage struct {
	length time.Duration
	open   bool // changes had not resumed when the round gave up
}

func (o outage) String() string {
	if o.open {
		return fmt.Sprintf("> %.0f s", o.length.Seconds())
	}
	return fmt.Sprintf("%.2f s", o.length.Seconds())
}

// outages has the outages of the rounds with a sound majority. One with two faults counts for both.
type outages map[situation]struct{ direct, forwarded []outage }

type situation struct {
	blow
	paired bool
}

// add records the outage for clients of the controllers, and the one for clients of brokers if there are any.
func (all outages) add(faults []*fault, direct outage, forwarded []outage) {
	for _, f := range faults {
		s := situation{f.blow, len(faults) > 1}
		row := all[s]
		row.direct = append(row.direct, direct)
		row.forwarded = append(row.forwarded, forwarded...)
		all[s] = row
	}
}

// String returns a table in Markdown.
func (all outages) String() string {
	var b strings.Builder
	b.WriteString("| fault | with a second | rounds | median | longest | through a broker: median | longest |\n")
	b.WriteString("| --- | --- | --- | --- | --- | --- | --- |\n")
	for _, paired := range []bool{false, true} {
		for _, k := range allKinds {
			for _, t := range k.targets() {
				if row, ok := all[situation{blow{k, t}, paired}]; ok {
					second := map[bool]string{false: "no", true: "yes"}[paired]
					fmt.Fprintf(&b, "| %v | %s | %d | %s | %s |\n",
						blow{k, t}, second, len(row.direct), medianAndLongest(row.direct), medianAndLongest(row.forwarded))
				}
			}
		}
	}
	return b.String()
}

func medianAndLongest(all []outage) string {
	if len(all) == 0 {
		return " | "
	}
	sorted := slices.SortedFunc(slices.Values(all), func(a, b outage) int { return cmp.Compare(a.length, b.length) })
	return fmt.Sprintf("%v | %v", sorted[len(sorted)/2], sorted[len(sorted)-1])
}
