package health

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/plan"
	"yakt/records"
)

var startCommand = regexp.MustCompile(`yakt reassign start t 0 '?([0-9,]+)'? --yes`)

func TestAdvisedCommandEndsAnEndlessReassignment(t *testing.T) {
	for name, test := range map[string]struct{ replicas, isr, adding, removing, want []int32 }{
		"adds and removes a replica": {allThree, []int32{101, 102}, []int32{103}, []int32{103}, []int32{101, 102}},
		"removes all replicas":       {allThree, allThree, nil, allThree, allThree},
		"waits for nobody":           {[]int32{102, 101}, []int32{102}, []int32{102}, []int32{101}, []int32{102}},
		"still copies":               {allThree, []int32{101, 102}, []int32{103}, []int32{101}, nil},
		"waits for a kept replica":   {allThree, []int32{101, 102}, nil, []int32{101}, nil},
	} {
		w := newWorld(true)
		w.add(test.replicas, test.isr, test.adding...)
		change := records.NewPartitionChange(topicID, 0)
		change.RemovingReplicas = test.removing
		w.replay(change)

		remedy := Status(w.img, w.Facts, seesAll).Checks[0].Remedy
		command := startCommand.FindStringSubmatch(remedy)
		if (command == nil) != (test.want == nil) {
			t.Errorf("%s: the remedy is %q, want the target %v", name, remedy, test.want)
		}
		if command == nil {
			continue
		}

		partitions := make([]kmsg.AlterPartitionAssignmentsRequestTopicPartition, 1)
		for text := range strings.SplitSeq(command[1], ",") {
			id, _ := strconv.Atoi(text)
			partitions[0].Replicas = append(partitions[0].Replicas, int32(id))
		}
		req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "t", Partitions: partitions}}
		w.apply(func(v *plan.View) plan.Result { return plan.AlterPartitionAssignments(v, req) })
		if p, _ := w.topic().Partition(0); p.Reassigning() || !slices.Equal(p.Replicas, test.want) {
			t.Errorf("%s: %q leaves %+v, want it on %v", name, command[0], p, test.want)
		}
	}
}
