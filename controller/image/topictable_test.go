package image_test

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"yakt/controller/image"
	"yakt/integration/harness/allocations"
	"yakt/records"
)

// modelTopic is a topic with one partition in a plain map.
type modelTopic struct {
	id    records.UUID
	epoch int32
}

// TestManyTopicsEqualTheirModel has enough topics for four levels of the table's array, unlike TestImageEqualsItsModel.
// Their number grows, falls to zero and grows again. Names return, and many ids share their first half.
func TestManyTopicsEqualTheirModel(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	model := map[string]modelTopic{}
	var names []string
	var removed []records.UUID
	edit := new(image.Image).Edit()
	apply := func(r records.Record) { edit.Replay(r, edit.View().EndOffset()) }

	create := func() {
		name := fmt.Sprint("t", random.IntN(20_000))
		if _, exists := model[name]; exists {
			return
		}
		var id records.UUID
		binary.BigEndian.PutUint64(id[:], random.Uint64N(10_000))
		binary.BigEndian.PutUint64(id[8:], random.Uint64())
		apply(&records.Topic{Name: name, TopicID: id})
		apply(&records.Partition{TopicID: id, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1})
		model[name] = modelTopic{id: id}
		names = append(names, name)
	}
	change := func(at int) {
		topic := model[names[at]]
		apply(records.NewPartitionChange(topic.id, 0))
		topic.epoch++
		model[names[at]] = topic
	}
	remove := func(at int) {
		id := model[names[at]].id
		apply(&records.RemoveTopic{TopicID: id})
		removed = append(removed, id)
		delete(model, names[at])
		names = slices.Delete(names, at, at+1)
	}

	// The images are checked only at the end, so the test also shows that no later record has changed them.
	var checks []func()
	for _, target := range []int{17, 0, 5000, 200, 0, 300} {
		for step := 0; len(names) != target; step++ {
			grows := len(names) < target
			if against := random.IntN(4) == 0; grows != against || len(names) == 0 {
				create()
			} else {
				remove(random.IntN(len(names)))
			}
			if len(names) > 0 {
				change(random.IntN(len(names)))
			}
			if step%1000 == 5 || len(names) == target {
				img, want, gone := edit.Image(), maps.Clone(model), removed
				checks = append(checks, func() { checkAgainstModel(t, img, want, gone) })
			}
		}
	}
	for _, check := range checks {
		check()
	}
}

func checkAgainstModel(t *testing.T, img *image.Image, want map[string]modelTopic, removed []records.UUID) {
	t.Helper()
	var names []string
	for topic := range img.Topics() {
		names = append(names, topic.Name)
		byName, _ := img.TopicByName(topic.Name)
		byID, _ := img.Topic(topic.ID)
		p, _ := topic.Partition(0)
		if got := (modelTopic{topic.ID, p.PartitionEpoch}); got != want[topic.Name] || byName != topic || byID != topic {
			t.Fatalf("%s is %v, want %v; its name finds %v and its id %v", topic.Name, got, want[topic.Name], byName, byID)
		}
	}
	if !slices.Equal(names, slices.Sorted(maps.Keys(want))) || img.NumTopics() != len(want) {
		t.Fatalf("the image counts %d topics and lists %d, want %d in order", img.NumTopics(), len(names), len(want))
	}
	for _, id := range removed {
		if topic, found := img.Topic(id); found {
			t.Fatalf("the id of a removed topic finds %s", topic.Name)
		}
	}
}

// TestAllocationsOfChangeAmongManyTopics changes 50 scattered partitions in each batch. One budget holds for both sizes.
func TestAllocationsOfChangeAmongManyTopics(t *testing.T) {
	allocations.SkipIfInstrumented(t)
	for _, topics := range []int{1000, 60_000} {
		random := rand.New(rand.NewPCG(3, 4))
		edit := cluster(10, topics, 1).Edit()
		all := slices.Collect(edit.View().Topics())
		changes := make([]records.Record, 1000)
		for i := range changes {
			changes[i] = records.NewPartitionChange(all[random.IntN(topics)].ID, 0)
		}

		allocations.Check(t, allocations.Budget{Bytes: 501, Objects: 3.24}, len(changes), func() {
			for batch := range slices.Chunk(changes, 50) {
				for _, change := range batch {
					edit.Replay(change, edit.View().EndOffset())
				}
				edit.Image()
			}
		})
	}
}
