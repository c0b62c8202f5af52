package plan

import (
	"slices"
	"testing"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

// brokersAtLoss returns an image with the running brokers 1 and 2, the dummy 3, and further records.
func brokersAtLoss(more ...records.Record) *image.Image {
	process := records.UUID{1}
	return new(image.Image).With(append([]records.Record{
		&records.RegisterBroker{BrokerID: 1, BrokerEpoch: 1, IncarnationID: process},
		&records.RegisterBroker{BrokerID: 2, BrokerEpoch: 2, IncarnationID: process},
		&records.RegisterBroker{BrokerID: 3, BrokerEpoch: 3},
	}, more...))
}

func logOf(broker int32, offset int64) report.ShownLog {
	return report.ShownLog{Broker: broker, End: records.SnapshotID{EndOffset: offset, Epoch: 1}}
}

func logAheadOf(broker int32, offset int64) report.ShownLog {
	log := logOf(broker, offset)
	log.Ahead = true
	return log
}

func newestOf(broker int32, offset int64) *image.BrokerLog {
	return &image.BrokerLog{Broker: broker, End: logOf(broker, offset).End}
}

func TestAdmissionLetsOnlyBrokersFollowThatLoseNothing(t *testing.T) {
	type loss = image.Loss
	type logs = []report.ShownLog
	both := idList(1, 2)
	returned := &records.RegisterBroker{BrokerID: 2, BrokerEpoch: 100, IncarnationID: records.UUID{2}}
	unreviewed := (&image.Restore{Epoch: 1_000_000}).Record()
	var full []int32
	for id := range int32(maxAhead) {
		full = append(full, 10+id)
	}

	for name, test := range map[string]struct {
		before loss
		change records.Record // optional
		shown  logs
		after  loss
	}{
		"all have shown their logs": {
			before: loss{Awaited: both}, shown: logs{logOf(1, 1), logOf(2, 9)},
			after: loss{Followed: true},
		},
		"an unfenced one has not": {
			before: loss{Awaited: both}, shown: logs{logOf(1, 9)},
			after: loss{Awaited: both},
		},
		"the review is not complete": {
			before: loss{Awaited: both}, change: unreviewed, shown: logs{logOf(1, 9), logOf(2, 9)},
			after: loss{Awaited: both},
		},
		"one has no log": {
			before: loss{Awaited: both}, shown: logs{logOf(1, 9), logOf(2, 0)},
			after: loss{Awaited: idList(2), Followed: true},
		},
		"several are ahead": {
			before: loss{Awaited: both}, shown: logs{logAheadOf(1, 200), logAheadOf(2, 200), logAheadOf(7, 150)},
			after: loss{Awaited: both, Ahead: idList(1, 2, 7), Newest: newestOf(1, 200)},
		},
		"an awaited one is ahead after others follow": {
			before: loss{Awaited: both, Followed: true}, shown: logs{logOf(1, 9), logAheadOf(2, 200)},
			after: loss{Awaited: idList(2), Ahead: idList(2), Newest: newestOf(2, 200), Followed: true},
		},
		"a clone is ahead after others follow": {
			before: loss{Followed: true}, shown: logs{logAheadOf(1, 200)},
			after: loss{Followed: true},
		},
		"clients send ever more ids": {
			before: loss{Ahead: full}, shown: logs{logAheadOf(7, 200)},
			after: loss{Ahead: full},
		},
		"the newest one and a leftover have reset, with consent": {
			before: loss{Ahead: both, Leftovers: idList(7), Newest: newestOf(1, 200), Accepted: true}, shown: logs{logOf(1, 0), logOf(7, 0)},
			after: loss{Ahead: idList(2), Accepted: true, Followed: true},
		},
		"another than the newest one has reset": {
			before: loss{Ahead: both, Newest: newestOf(1, 200), Accepted: true}, shown: logs{logOf(2, 0)},
			after: loss{Ahead: idList(1), Newest: newestOf(1, 200), Accepted: true, Followed: true},
		},
		"one is a dummy now, and one unregistered": {
			before: loss{Awaited: idList(1, 3, 7)},
			after:  loss{Awaited: idList(1)},
		},
		"one has returned under a controller that ignores the loss": {
			before: loss{Awaited: both}, change: returned,
			after: loss{Awaited: idList(1), Followed: true},
		},
	} {
		test.before.Offset, test.after.Offset = 100, 100
		img := brokersAtLoss(test.before.Record())
		if test.change != nil {
			img = img.With([]records.Record{test.change})
		}

		img = img.With(AdmitBrokers(&View{Image: img, Now: restoreTime}, test.shown).Records)
		if got, want := *img.Loss().Record().Value, *test.after.Record().Value; got != want {
			t.Errorf("%s: the loss is\n%.200s, want\n%.200s", name, got, want)
		}
		if epoch := img.Lineage().MinLeaderEpoch; epoch != 0 {
			t.Errorf("%s: new partitions begin in epoch %d, although no log shows a restore", name, epoch)
		}
	}
}

func TestRevealedLossAwaitsTheBrokersThatWereNotServed(t *testing.T) {
	fenced := &records.FenceBroker{ID: 2, Epoch: 2}
	img := brokersAtLoss(fenced)
	revealed := report.RevealedLoss{Witness: logAheadOf(2, 200), Limit: logOf(2, 4).End, Served: idList(1)}
	img = img.With(BeginLoss(&View{Image: img, Now: restoreTime}, revealed).Records)

	loss, restore := img.Loss(), img.Restore()
	if !slices.Equal(loss.Awaited, idList(2)) || !slices.Equal(loss.Ahead, idList(2)) || !loss.Followed {
		t.Errorf("the loss is %+v, want broker 1 to follow, and broker 2 to be ahead", loss)
	}
	if !slices.Contains(restore.Unfenced, 2) {
		t.Errorf("the restore is %+v, although broker 2 may have led in the lost history", restore)
	}
	if epoch := img.Lineage().MinLeaderEpoch; epoch <= restore.Epoch {
		t.Errorf("new partitions begin in epoch %d, and the restore is in %d", epoch, restore.Epoch)
	}
}

func TestConsentWithoutAnOpenLossWritesNothing(t *testing.T) {
	closed := image.Loss{Followed: true}
	for _, img := range []*image.Image{brokersAtLoss(), brokersAtLoss(closed.Record())} {
		if recs := AcceptLoss(&View{Image: img}).Records; len(recs) > 0 {
			t.Errorf("with the loss %+v, the records are %v", img.Loss(), recs)
		}
	}
}

func TestReviewKeepsNoLeaderWhileANewerLogCanStillBeRestored(t *testing.T) {
	ahead := []report.ShownLog{logAheadOf(1, 200)}
	for name, test := range map[string]struct {
		loss  *image.Loss
		shown []report.ShownLog
		want  bool
	}{
		"nobody is ahead":                {&image.Loss{}, nil, true},
		"one is ahead":                   {&image.Loss{}, ahead, false},
		"one was ahead, and has exited":  {&image.Loss{Ahead: idList(1)}, nil, false},
		"a leftover is ahead":            {&image.Loss{Leftovers: idList(1)}, ahead, true},
		"others follow already":          {&image.Loss{Followed: true}, ahead, true},
		"the previous release's restore": {nil, ahead, false},
	} {
		if got := MayKeepLeaders(test.loss, test.shown); got != test.want {
			t.Errorf("%s: leaders may stay: %v, want %v", name, got, test.want)
		}
	}
}
