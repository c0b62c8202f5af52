package records

import (
	"bytes"
	"reflect"
	"testing"
	"time"
)

func TestEpochsOfControllersAreFarApart(t *testing.T) {
	for _, year := range []int{2026, 2027, 2040} {
		now := time.Date(year, time.December, 1, 0, 0, 0, 0, time.UTC)
		last := int32(7)
		for move := range 20 {
			epoch := Restoration{Time: now}.Epoch(last)
			if epoch-last < minEpochJump {
				t.Errorf("%d, move %d: epoch %d follows %d", year, move, epoch, last)
			}
			if again := (Restoration{Time: now.Add(time.Minute)}).Epoch(last); again != epoch+60 {
				t.Errorf("%d, move %d: epoch %d, and a minute later %d", year, move, epoch, again)
			}
			last, now = epoch+500, now.Add(time.Second) // with many elections
		}
		if epoch := (Restoration{Time: now}).Epoch(last); epoch != last+2*RestoredGap {
			t.Errorf("%d: after all steps, epoch %d follows %d", year, epoch, last)
		}
	}
}

func TestContinuationsSurviveInLogAndCheckpoint(t *testing.T) {
	batches, err := Restoration{LastEpoch: 3, Proven: 4}.Batches(100, 9_000_000, 1)
	if err != nil {
		t.Fatal(err)
	}
	first := &Continuation{Offset: 100, LastEpoch: 3, Proven: 4, Epoch: 9_000_000}
	if got := batches[0].LeaderChange().Continues; !reflect.DeepEqual(got, first) || batches[0].Check() != nil {
		t.Errorf("the log has %+v: %v", got, batches[0].Check())
	}
	header := SnapshotHeader{Continues: &Continuation{Offset: 200, LastEpoch: 9_000_001, Epoch: 19_000_000, Earlier: first}}
	var file bytes.Buffer
	if err := header.NewWriter(&file, SnapshotID{EndOffset: 300, Epoch: 19_000_001}, 0, nil, nil).Close(); err != nil {
		t.Fatal(err)
	}
	in, err := ReadCheckpoint(&file)
	if err != nil || !reflect.DeepEqual(in.Header, header) {
		t.Errorf("the checkpoint has %+v: %v", in, err)
	}
}

// TestTwoContinuationsShareNoProducerID continues the same log twice, a second apart. After an observed loss, its ids may be
// above the range of the new epoch.
func TestTwoContinuationsShareNoProducerID(t *testing.T) {
	for _, old := range []int64{0, 5000, 1 << 40, 30_000_000 * producerIDsPerEpoch, 41_000_000 * producerIDsPerEpoch, 62_000_000 * producerIDsPerEpoch} {
		last := old
		for epoch := int32(41_000_000); epoch < 41_000_002; epoch++ {
			batches, err := Restoration{NextProducerID: &old}.Batches(100, epoch, 1)
			if err != nil {
				t.Fatal(err)
			}
			all, err := batches[1].Decode()
			if err != nil {
				t.Fatal(err)
			}
			next := all[0].(*ProducerIDs).NextProducerID
			if next < last+4_000_000 || next >= 1<<53 {
				t.Errorf("after %d, epoch %d continues at %d, and the one before at %d", old, epoch, next, last)
			}
			last = next
		}
	}
}
