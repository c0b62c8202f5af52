package health

// This file checks that the brokers apply the configs that the metadata stores for them. check_minisr.go has the one on which
// elections rely.

import (
	"maps"
	"slices"

	"github.com/dustin/go-humanize/english"
)

var brokerConfigsNotAppliedCheck = definition{
	code: "BROKER_CONFIGS_NOT_APPLIED", severity: Warning,
	meaning: `A broker reports another value for a dynamic config than the cluster stores for it, or for all brokers. A limit or a
		retention that you have set is then not in effect there. {yakt brokers describe ID} shows the values that it applies.

		Brokers get ten seconds to apply a change. The check needs DescribeConfigs at the brokers, and skips passwords, the configs of
		plug-ins, and values with variables.`,
	action: `Look in the broker's log for a config that is rejected. Correct it, or remove it with {yakt brokers alter ID --delete KEY}.
		For a default of all brokers, use {--all} instead of the id. If the log has none, restart the broker.`,
}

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
	checks.add(brokerConfigsNotAppliedCheck, found, summary, found.remedyForAll(ApplyConfigs))
}
