package goals

import (
	"reflect"
	"testing"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/records"
)

func TestBalancerLeavesOtherKeysAlone(t *testing.T) {
	assignments := stored.AssignmentsOf(new(image.Image), &image.Broker{ID: 1})
	assignments.Put(image.PartitionKey{Topic: records.UUID{1}}, stored.Assignment{From: records.UUID{2}, To: records.UUID{3}})
	others := append(assignments.Records(),
		stored.RestartedMarks.Of(1).Set(true), stored.Suspensions.Of(1).Set(2), stored.AutomaticMinISR.Set(2),
		stored.GrowthPaused.Set(true), new(image.Loss).Record(), stored.Record(stored.PolicyPrefix+"of.a.later.release", new("1")),
	)
	edit := new(image.Image).Edit()
	for i, r := range others {
		edit.Replay(r, int64(i))
	}
	img := edit.Image()

	if HasWork(img) || Stored(img) || HasPolicies(img) || !reflect.DeepEqual(Read(img), State{}) {
		t.Errorf("the balancer takes other keys for its own: %+v", Read(img))
	}
	if recs := (State{}).Records(img); recs != nil {
		t.Errorf("an empty state writes %v", recs)
	}
}
