package remedy

import (
	"strings"
	"testing"

	"yakt/httpapi/api"
)

func TestExplanationOfElectionsIsPrintedOnce(t *testing.T) {
	const risk, moved = "Records that the new leader does not have are lost.", "The partition may have moved."
	election := func(id, leader int32, logs string) api.Election {
		return api.Election{Topic: "t", Partition: id, Leader: leader, Elected: true, Detail: risk + " The logs: " + logs + ". " + moved}
	}
	result := &elections{restored: true}
	result.Elected = 3
	result.Partitions = []api.Election{election(0, 101, "one ends at 5"), election(1, 102, "one ends at 7"), election(2, 101, "one ends at 5")}

	var out strings.Builder
	result.printPartitions(&out)
	want := risk + " " + moved + "\n" +
		"  Broker 101 leads. The logs: one ends at 5.\n    t-0, t-2\n" +
		"  Broker 102 leads. The logs: one ends at 7.\n    t-1\n"
	if out.String() != want {
		t.Errorf("got:\n%swant:\n%s", &out, want)
	}
}
