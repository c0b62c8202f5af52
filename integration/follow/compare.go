package main

import (
	"slices"
	"strconv"
	"strings"

	"yakt/controller"
	"yakt/controller/configs"
	"yakt/controller/query"
	"yakt/records"
)

// A fact is a line from Facts.java: a kind, a name and values, separated by tabs.
type fact string

// news returns the facts of a release that YAKt lacks, as lines for a reader. YAKt's own tables decide
// where they can. They do not list fields or the rules of values, so those count as new if they differ
// from the release that YAKt follows, against which its other tests check them.
func news(release, followed []fact) (lines []string) {
	known := map[fact]bool{}
	for _, f := range followed {
		known[f] = true
	}
	for _, f := range release {
		if has, decided := f.inYakt(); decided && !has || !decided && !known[f] {
			kind, rest, _ := strings.Cut(string(f), "\t")
			lines = append(lines, kind+": "+strings.ReplaceAll(rest, "\t", " "))
		}
	}
	return lines
}

// ownQuorum lists the requests that only Apache's controllers send each other.
var ownQuorum = []string{"BeginQuorumEpoch", "EndQuorumEpoch", "UpdateRaftVoter"}

// inYakt looks a fact up in YAKt's tables. decided is false if they have no place for it.
func (f fact) inYakt() (has, decided bool) {
	column := strings.Split(string(f), "\t")
	kind, name := column[0], column[1]
	number := func(i int) int16 {
		n, _ := strconv.ParseInt(column[i], 10, 16)
		return int16(n)
	}
	hasType := func(d *configs.Def, found bool) bool { return found && d.Type.String() == column[2] }
	switch kind {
	case "request", "broker request":
		all := controller.Versions()
		i := slices.IndexFunc(all, func(v query.APIVersion) bool { return v.Key == number(3) })
		if i < 0 {
			return kind == "broker request", !slices.Contains(ownQuorum, name)
		}
		return all[i].Min <= number(5) && number(5) <= all[i].Max, true
	case "record":
		key := records.Key(number(3))
		return key.String() == name && number(5) <= records.HighestVersion(key), true
	case "metadata.version":
		level := records.MetadataVersion(number(3))
		changes := column[4] == "changes the metadata"
		return level <= records.LatestMetadataVersion && level.String() == name &&
			changes == (level.LowestDowngrade() == level), true
	case "feature":
		return slices.ContainsFunc(records.SupportedFeatures(), func(r records.FeatureRange) bool {
			return r.Name == name && r.Min <= number(3) && number(3) <= r.Max
		}), true
	case "feature default":
		defaults := records.FeatureDefaults(records.MetadataVersion(number(5)))
		return slices.ContainsFunc(defaults, func(l *records.FeatureLevel) bool {
			return l.Name == name && l.Level == number(3)
		}), true
	case "topic config":
		return hasType(configs.Topic(name)), true
	case "group config":
		return hasType(configs.Group(name)), true
	case "client metrics config":
		return hasType(configs.ClientMetrics(name)), true
	case "broker config":
		return configs.BrokerType(name).String() == column[2] &&
			configs.BrokerReadOnly(name) == (column[3] == "static"), true
	}
	return false, false
}
