package main

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"yakt/integration/apache"
	"yakt/integration/harness/tier"
)

func factsOf(lines ...string) (facts []fact) {
	for _, line := range lines {
		facts = append(facts, fact(strings.ReplaceAll(line, "|", "\t")))
	}
	return facts
}

func TestOnlyWhatYaktLacksIsListed(t *testing.T) {
	old := factsOf(
		"request|CreateTopics|key|19|version|7",
		"request|BeginQuorumEpoch|key|53|version|1",
		"broker request|Metadata|key|3|version|13",
		"record|PartitionRecord|key|3|version|2",
		"metadata.version|4.3-IV0|level|30|changes the metadata",
		"feature|group.version|level|1",
		"feature default|group.version|level|1|at|30",
		"topic config|retention.ms|LONG",
		"topic config rule|retention.ms|default|604800000|allowed|[-1,...]",
		"group config|share.isolation.level|STRING",
		"client metrics config|match|LIST",
		"broker config|num.io.threads|INT|dynamic",
		"field|TopicRecord.name|version|0|COMPACT_STRING",
	)
	if got := news(append(factsOf("broker request|Produce|key|0|version|99"), old...), old); got != nil {
		t.Errorf("known facts are listed: %q", got)
	}
	for _, f := range factsOf(
		"request|CreateTopics|key|19|version|99",
		"request|Unheard|key|999|version|0",
		"request|BeginQuorumEpoch|key|53|version|99",
		"broker request|Metadata|key|3|version|99",
		"record|PartitionRecord|key|3|version|99",
		"record|UnheardRecord|key|999|version|0",
		"metadata.version|9.9-IV0|level|999|keeps the metadata",
		"metadata.version|4.3-IV0|level|30|keeps the metadata",
		"feature|group.version|level|99",
		"feature default|group.version|level|99|at|30",
		"topic config|unheard.ms|LONG",
		"topic config|retention.ms|STRING",
		"topic config rule|retention.ms|default|1|allowed|[-1,...]",
		"group config|unheard.ms|INT",
		"client metrics config|unheard|LIST",
		"broker config|unheard.ms|INT|static",
		"broker config|num.io.threads|INT|static",
		"field|TopicRecord.unheard|version|0|INT8",
	) {
		name := strings.Split(string(f), "\t")[1]
		if got := news(append(slices.Clone(old), f), old); len(got) != 1 || !strings.Contains(got[0], name) {
			t.Errorf("%q gives %q", f, got)
		}
	}
}

// TestYaktLacksNothingOfTheReleaseThatItFollows fails when an entry drops out of one of YAKt's tables,
// or when apache.Current is raised before the work is done.
func TestYaktLacksNothingOfTheReleaseThatItFollows(t *testing.T) {
	tier.Soak(t, "versions")
	for _, tool := range []string{"java", "mvn"} {
		if _, err := exec.LookPath(tool); err != nil {
			tier.Lacks(t, tier.Program, "%v", err)
		}
	}
	facts, err := readFacts(apache.Current)
	if err != nil {
		t.Fatal(err)
	}
	if found := news(facts, facts); found != nil {
		t.Errorf("YAKt lacks:\n%s", strings.Join(found, "\n"))
	}
	for _, f := range factsOf(
		"request|CreateTopics|key|19|version|7", "record|PartitionRecord|key|3|version|2", "feature|group.version|level|1",
		"topic config|retention.ms|LONG", "group config|share.isolation.level|STRING",
		"broker config|leader.replication.throttled.rate|LONG|dynamic",
		"field|PartitionRecord.last_known_elr|version|2|INT32",
	) {
		if !slices.Contains(facts, f) {
			t.Errorf("Facts.java does not print %q", f)
		}
	}
}
