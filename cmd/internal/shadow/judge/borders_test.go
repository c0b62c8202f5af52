package judge

// These tests have batches in which the borders between the requests are hard to see.

import (
	"slices"
	"testing"

	"yakt/controller/image"
	"yakt/records"
)

type change = records.PartitionChange

// changeOf returns one change of a partition.
func changeOf(partition int32, edit func(*change)) []records.Record {
	r := records.NewPartitionChange(topicID, partition)
	edit(r)
	return []records.Record{r}
}

func one(r records.Record) []records.Record { return []records.Record{r} }

// batchCase is a batch in a cluster of two partitions that have all replicas in sync, until the setup changes that.
type batchCase struct {
	setup, batch []records.Record
	want         Counts
}

func runBatches(t *testing.T, cases map[string]batchCase) {
	for name, test := range cases {
		c := newCluster(t, 2, 1, 2, 3)
		c.write(test.setup...)
		c.tally = Tally{}
		c.write(test.batch...)
		if c.tally.Total != test.want {
			t.Errorf("%s: want %+v, got %+v", name, test.want, c.tally)
		}
	}
}

func TestHeartbeatWithTwoEffectsHidesNoOtherDifference(t *testing.T) {
	diskFails := one(&records.BrokerRegistrationChange{BrokerID: 1})
	otherDiskFails := one(&records.BrokerRegistrationChange{BrokerID: 2})
	alone, handOver, goOffline := changes(2, 1, 1), changes(2, 2, 2, 3), changes(2, records.NoLeader, 1)
	offline, returns := slices.Concat(goOffline, fence), slices.Concat(unfence, changes(2, 1))
	explained, reported := Counts{Same: 1, ByDesign: 1}, Counts{Same: 1, Differs: 1}

	runBatches(t, map[string]batchCase{
		"unfencing":       {offline, slices.Concat(returns, diskFails), explained},
		"fencing":         {alone, slices.Concat(goOffline, fence, goOffline, diskFails), explained},
		"shutdown":        {nil, slices.Concat(shutDown, handOver, handOver, diskFails), explained},
		"last in the ISR": {alone, slices.Concat(shutDown, goOffline, goOffline, diskFails), explained},
		"two heartbeats":  {offline, slices.Concat(returns, goOffline, diskFails), Counts{Same: 2}},
		"two batches":     {slices.Concat(offline, returns), diskFails, Counts{Differs: 1}},
		"another broker":  {nil, slices.Concat(handOver, fence, otherDiskFails), reported},
		"a forgotten one": {offline, slices.Concat(returns, goOffline[:1], diskFails), reported},
		"another ISR":     {alone, slices.Concat(goOffline, fence, changes(2, records.NoLeader, 2), diskFails), reported},
	})
}

func TestRequestIsNotTakenForAPartOfItsNeighbor(t *testing.T) {
	none := []int32{}
	addsAndRemoves := changeOf(0, func(r *change) { r.AddingReplicas, r.RemovingReplicas = []int32{1}, []int32{1} })
	cancel := changeOf(0, func(r *change) {
		r.Leader, r.ISR = 2, []int32{2, 3}
		r.Replicas, r.Directories = r.ISR, []records.UUID{{2}, {3}}
		r.AddingReplicas, r.RemovingReplicas = none, none
	})

	offline := func(elr ...int32) []records.Record {
		return changeOf(0, func(r *change) {
			r.Leader, r.ISR = records.NoLeader, none
			r.EligibleLeaderReplicas, r.LastKnownELR = elr, []int32{1}
		})
	}
	elected := changeOf(0, func(r *change) {
		r.Leader, r.ISR, r.LeaderRecoveryState = 1, []int32{1}, image.Recovering
	})

	fenceOther := one(&records.BrokerRegistrationChange{BrokerID: 2, Fenced: 1})
	awaitsOther := slices.Concat(withELR, offline(1, 2), loseDisk(0), changes(2, 3, 3)[1:], fence, fenceOther)
	unregister := slices.Concat(
		changeOf(0, func(r *change) { r.EligibleLeaderReplicas = []int32{1} }), one(&records.UnregisterBroker{BrokerID: 2}))

	runBatches(t, map[string]batchCase{
		"cancellation, fencing":     {addsAndRemoves, slices.Concat(cancel, changes(2, 2, 2, 3)[1:], fence), Counts{Same: 2}},
		"unfencing, election":       {slices.Concat(offline(), fence), slices.Concat(unfence, elected), Counts{NotJudged: 1}},
		"unfencing, unregistration": {awaitsOther, slices.Concat(unfence, unregister), Counts{NotJudged: 1, Same: 1}},
	})
}

// loseDisk assigns the replica of broker 1 to a directory that is offline.
func loseDisk(partition int32) []records.Record {
	return changeOf(partition, func(r *change) { r.Directories = []records.UUID{records.DirectoryLost, {2}, {3}} })
}

func TestLeaderThatCannotLeadCausesNoAlarm(t *testing.T) {
	handOver := changes(2, 2, 2, 3)
	runBatches(t, map[string]batchCase{
		"it changes the ISR":     {loseDisk(0), changes(1, 3, 1, 3), Counts{Same: 1}},
		"another successor":      {loseDisk(0), changes(1, 3, 1, 3, 2), Counts{Differs: 1}},
		"it is assigned again":   {loseDisk(0), slices.Concat(loseDisk(1), handOver), Counts{NotJudged: 3}},
		"it goes on leading":     {nil, loseDisk(0), Counts{Differs: 1}},
		"it is shutting down":    {shutDown, changes(1, 2), Counts{Same: 1}},
		"it loses one partition": {shutDown, handOver[:1], Counts{NotJudged: 1}},
		"only the epochs change": {nil, changes(1, 1), Counts{NotJudged: 1}},
	})
}

func TestCordonCountsOnlyIfItChangesSomething(t *testing.T) {
	cordon := one(&records.BrokerRegistrationChange{BrokerID: 1, CordonedLogDirs: []records.UUID{{1}}})
	noCordon := one(&records.BrokerRegistrationChange{BrokerID: 1, CordonedLogDirs: []records.UUID{}})
	runBatches(t, map[string]batchCase{
		"a broker starts": {nil, noCordon, Counts{}},
		"on and off":      {nil, slices.Concat(cordon, noCordon), Counts{Same: 2}},
	})
}
