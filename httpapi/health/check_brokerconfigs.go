package health

// This file checks that the brokers apply the configs that the metadata stores for them. check_minisr.go has the one on which
// elections rely.

import (
	"maps"
	"slices"

	"github.com/dustin/go-humanize/english"
)

// checkConfigsNotApplied warns of the brokers that report another value for a config than the stored one.
func (c *cluster) checkConfigsNotApplied(checks *checkList) {
	var found finding
	for _, id := range slices.Sorted(maps.Keys(c.active.ConfigsNotApplied)) {
		detail := valuesHidden
		if names := c.active.ConfigsNotApplied[id]; len(names) > 0 {
			detail = c.ifValuesVisible("it reports another value for " + english.WordSeries(atMost(maxNamed, names), "and"))
		}
		found.addNode(kindBroker, id, detail)
	}

	summary := found.subjectWith("does", "do") + " not apply some dynamic configs that the cluster stores."
	checks.add("BROKER_CONFIGS_NOT_APPLIED", Warning, found, summary, found.remedyForAll(ApplyConfigs))
}
