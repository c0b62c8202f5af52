package events

import (
	"testing"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
)

func TestDrainIsReachedWhenAnotherMoveReplacesItsLastOne(t *testing.T) {
	withMove := func(m stored.Move) goals.State {
		return goals.State{Drain: map[int32]bool{2: true}, Moves: map[image.PartitionKey]stored.Move{{}: m}}
	}
	empty := new(image.Image)
	edit := empty.Edit()
	for i, r := range withMove(stored.Move{Add: 4, Remove: 2}).Records(empty) {
		edit.Replay(r, int64(i))
	}
	img := edit.Image()

	for source, want := range map[int32]int{1: 1, 2: 0} {
		reached := 0
		recs := withMove(stored.Move{Add: 3, Remove: source}).Records(img)
		for i, r := range recs {
			if e, _ := OfBalancer(img, r.(*records.Config), recs[i+1:], balancerRequest); e != nil && e.Type == GoalReached {
				reached++
			}
		}
		if reached != want {
			t.Errorf("with a next move off broker %d, the drain of broker 2 is reached %d times, expected %d", source, reached, want)
		}
	}
}
