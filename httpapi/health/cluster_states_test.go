package health

import (
	"slices"
	"testing"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/records"
)

// recordingHistory remembers the reassignments whose start is looked up.
type recordingHistory struct {
	past
	asked []events.PartitionID
}

func (h *recordingHistory) ReassignmentStarts(ids []events.PartitionID) events.Found[events.PartitionID] {
	h.asked = append(h.asked, ids...)
	return h.past.ReassignmentStarts(ids)
}

func TestStatesOfOneTopicLookUpNoOtherReassignment(t *testing.T) {
	w := newWorld(true)
	w.add([]int32{101, 102}, []int32{101}, 102)
	w.replay(&records.Topic{Name: "other", TopicID: records.UUID{9}})
	w.replay(&records.Partition{
		TopicID: records.UUID{9}, Replicas: []int32{101, 102}, ISR: []int32{101}, Leader: 101, AddingReplicas: []int32{102},
		Directories: []records.UUID{dirsOf(101)[0], dirsOf(102)[0]},
	})
	w.configure(image.ConfigTopic, "other", "min.insync.replicas=1")

	history := new(recordingHistory)
	w.History = history
	other, _ := w.img.TopicByName("other")
	p, _ := other.Partition(0)
	if state := States(w.img, w.Facts, other)(other, 0, &p); state != Stuck {
		t.Errorf("a reassignment of two hours is %s", state)
	}
	if want := []events.PartitionID{{Topic: "other"}}; !slices.Equal(history.asked, want) {
		t.Errorf("the history is asked about %v, want %v", history.asked, want)
	}
}
