package image

import (
	"reflect"
	"testing"

	"yakt/records"
)

func endAt(offset int64, epoch int32) records.SnapshotID {
	return records.SnapshotID{EndOffset: offset, Epoch: epoch}
}

// runningBroker registers a broker that has a process.
func runningBroker(id int32, epoch int64) *records.RegisterBroker {
	return &records.RegisterBroker{BrokerID: id, BrokerEpoch: epoch, IncarnationID: records.UUID{1}}
}

func imageWith(recs ...records.Record) *Image { return new(Image).With(recs) }

func TestLossWithholdsTheLogFromBrokersThatMayHaveHadMore(t *testing.T) {
	one, other := []int32{1}, []int32{2}
	for name, test := range map[string]struct {
		loss                *Loss
		withLog, withoutLog bool // whether broker 1 gets no records
	}{
		"no loss":                               {nil, false, false},
		"all are admitted":                      {&Loss{}, false, false},
		"it is awaited":                         {&Loss{Awaited: one, Accepted: true}, true, true},
		"it was ahead":                          {&Loss{Ahead: one, Accepted: true}, true, true},
		"it is left over":                       {&Loss{Leftovers: one, Accepted: true}, true, true},
		"another is awaited":                    {&Loss{Awaited: other}, true, true},
		"another is awaited, and some follow":   {&Loss{Awaited: other, Followed: true}, false, true},
		"another is awaited, with consent":      {&Loss{Awaited: other, Accepted: true}, false, false},
		"an unknown one is ahead":               {&Loss{Ahead: other}, true, true},
		"an unknown one is ahead, after others": {&Loss{Ahead: other, Followed: true}, false, false},
	} {
		withLog, withoutLog := test.loss.Withholds(1, true), test.loss.Withholds(1, false)
		if withLog != test.withLog || withoutLog != test.withoutLog {
			t.Errorf("%s: withheld with a log: %v, and without: %v; want %v and %v", name, withLog, withoutLog, test.withLog, test.withoutLog)
		}
	}
}

func TestLossExcludesTheLogsOfTheLostHistory(t *testing.T) {
	observed := Loss{Offset: 100, Limit: new(endAt(100, 5)), Awaited: []int32{1}}
	leftOver := Loss{Offset: 100, Leftovers: []int32{1}}
	missedTwo := Loss{
		Offset: 200, Limit: new(endAt(200, 6)), Awaited: []int32{1, 2},
		EarlierLimits: []EarlierLimit{{endAt(50, 4), []int32{2}}, {endAt(100, 5), []int32{1}}},
	}
	fenced := runningBroker(1, 100)
	fenced.Fenced = true

	for name, test := range map[string]struct {
		loss   Loss
		broker *records.RegisterBroker
		end    records.SnapshotID
		want   bool
	}{
		"at the limit":                   {observed, runningBroker(1, 10), endAt(100, 5), false},
		"a later offset":                 {observed, runningBroker(1, 10), endAt(101, 5), true},
		"a later epoch":                  {observed, runningBroker(1, 10), endAt(90, 6), true},
		"admitted":                       {Loss{Limit: observed.Limit}, runningBroker(1, 10), endAt(101, 5), false},
		"has returned under Apache":      {observed, runningBroker(1, 100), endAt(101, 5), false},
		"has only registered again":      {observed, fenced, endAt(101, 5), true},
		"a dummy has taken its id":       {observed, &records.RegisterBroker{BrokerID: 1, BrokerEpoch: 100}, endAt(101, 5), true},
		"unregistered":                   {observed, runningBroker(2, 100), endAt(101, 5), true},
		"left over":                      {leftOver, runningBroker(1, 10), endAt(5, 1), true},
		"left over, without its log":     {leftOver, runningBroker(1, 10), endAt(0, 0), false},
		"after its earlier limit":        {missedTwo, runningBroker(1, 10), endAt(101, 5), true},
		"after only another one's limit": {missedTwo, runningBroker(1, 10), endAt(100, 5), false},
	} {
		if got := test.loss.Excludes(imageWith(test.broker), 1, test.end); got != test.want {
			t.Errorf("%s: excluded: %v, want %v", name, got, test.want)
		}
	}
}

func TestLogIsLeftOverIfItWasAheadOfAnEarlierLoss(t *testing.T) {
	loss := Loss{FromEpoch: 7, Leftovers: []int32{2}}
	for log, want := range map[BrokerLog]bool{{1, endAt(9, 6)}: true, {1, endAt(9, 7)}: false, {2, endAt(9, 7)}: true} {
		if got := loss.IsLeftover(log); got != want {
			t.Errorf("%+v is left over: %v, want %v", log, got, want)
		}
	}
}

func TestNewLossKeepsWhatStillHoldsOfTheEarlierOne(t *testing.T) {
	first := EarlierLimit{endAt(2, 1), []int32{2}}
	earlier := Loss{
		FromEpoch: 3, Limit: new(endAt(5, 4)), Awaited: []int32{1, 2}, Ahead: []int32{1}, Leftovers: []int32{9},
		Newest:        &BrokerLog{1, endAt(8, 4)},
		EarlierLimits: []EarlierLimit{first, {endAt(3, 2), []int32{3}}}, // Broker 3 has been admitted since.
	}
	followed, accepted := earlier, earlier
	followed.Followed, accepted.Accepted = true, true
	wentOn := Loss{FromEpoch: 40, Leftovers: []int32{9, 1}, EarlierLimits: []EarlierLimit{first, {endAt(5, 4), []int32{1}}}}

	lineage := Lineage{ObservedIn: 4, Continuations: []storedContinuation{{Epoch: 40}}}
	dummy := &records.RegisterBroker{BrokerID: 4}
	for name, test := range map[string]struct{ earlier, want Loss }{
		"nothing has happened": {earlier, earlier},
		"brokers follow":       {followed, wentOn},
		"it was accepted":      {accepted, wentOn},
	} {
		img := imageWith(runningBroker(1, 0), runningBroker(2, 1), runningBroker(3, 2), dummy, lineage.Record(), test.earlier.Record())
		want := test.want
		want.Offset, want.Fingerprint, want.Awaited = img.EndOffset(), img.Fingerprint(), []int32{1, 2, 3}
		if got := img.NewLoss(); !reflect.DeepEqual(*got, want) {
			t.Errorf("%s: the loss is\n%+v, want\n%+v", name, *got, want)
		}
	}
}

func TestFingerprintChangesOnlyWithWhatOperatorsChange(t *testing.T) {
	id := records.UUID{7}
	partition := func(leader int32, replicas ...int32) *records.Partition {
		return &records.Partition{TopicID: id, Replicas: replicas, ISR: replicas, Leader: leader}
	}
	config := func(resourceType int8, resource string) *records.Config {
		return &records.Config{ResourceType: resourceType, ResourceName: resource, Name: "a", Value: new("1")}
	}
	img := imageWith(&records.Topic{Name: OwnResource, TopicID: id}, partition(1, 1, 2))

	for name, test := range map[string]struct {
		change  records.Record
		matters bool
	}{
		"a leader":          {partition(2, 1, 2), false},
		"a registration":    {runningBroker(1, 5), false},
		"a stored key":      {config(ConfigBroker, OwnResource), false},
		"the replicas":      {partition(1, 1, 3), true},
		"a broker's config": {config(ConfigBroker, "1"), true},
		"a topic's config":  {config(ConfigTopic, OwnResource), true},
	} {
		changed := img.With([]records.Record{test.change})
		if matters := changed.Fingerprint() != img.Fingerprint(); matters != test.matters {
			t.Errorf("%s changes the fingerprint: %v, want %v", name, matters, test.matters)
		}
	}
}
