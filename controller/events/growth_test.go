package events

import (
	"testing"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
)

func TestWithdrawnGoalOfAGrowingTopicIsNotReached(t *testing.T) {
	id := records.UUID{7}
	empty := new(image.Image)
	edit := empty.Edit()
	edit.Replay(&records.Topic{Name: "orders", TopicID: id}, 0)
	growing := goals.State{Factors: map[records.UUID]int{id: 3}}
	edit.Replay(growing.Records(empty)[0], 1)
	img := edit.Image()

	deletion := goals.State{}.Records(img)[0].(*records.Config)
	for want, later := range map[Type][]records.Record{GoalReached: nil, GoalEnded: {stored.AutoFactor{Replicas: 1}.Record(id)}} {
		if e, _ := OfBalancer(img, deletion, later, balancerRequest); e == nil || e.Type != want {
			t.Errorf("the event is %+v, expected the type %v", e, want)
		}
	}
}
