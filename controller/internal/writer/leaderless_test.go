package writer

import (
	"testing"
	"time"

	"yakt/controller/internal/stored"
	"yakt/controller/plan"
	"yakt/records"
)

// outage is a writer whose topic "orders" has no leader, because broker 1 is fenced. It counts the searches.
type outage struct {
	*fixture
	searches int
}

func startOutage(t *testing.T) *outage {
	o := new(outage)
	o.fixture = start(t, func(cfg *Config) {
		cfg.OwnEnded = func(name string, _ error) {
			if name == searchName {
				o.searches++
			}
		}
	})
	o.write(append(ordersOn(records.NoLeader, 1), &records.RegisterBroker{BrokerID: 1, Fenced: true})...)
	o.searches = 0
	return o
}

func (o *outage) hasLeader() bool { return o.writer.Image().NumLeaderless() == 0 }

var unfenceFirst = []records.Record{&records.BrokerRegistrationChange{BrokerID: 1, Fenced: -1}}

func TestOnlyChangesThatMayAllowAnElectionCauseASearch(t *testing.T) {
	config := func(name string, value *string) records.Record {
		return &records.Config{ResourceType: 4, Name: name, Value: value}
	}
	for name, test := range map[string]struct {
		record   records.Record
		searches int
	}{
		"a broker returns":         {unfenceFirst[0], 1},
		"unclean elections":        {config("unclean.leader.election.enable", new("true")), 1},
		"min.insync.replicas":      {config("min.insync.replicas", new("1")), 1},
		"a deferred assignment":    {config(stored.DeferredPages.Prefix+"1", new("")), 1},
		"the end of one":           {config(stored.DeferredPages.Prefix+"1", nil), 0},
		"another config":           {config("retention.ms", new("1")), 0},
		"the partition changes":    {records.NewPartitionChange(records.UUID{1}, 0), 1},
		"another topic is created": {topicNamed("a")[0], 0},
	} {
		o := startOutage(t)
		o.write(test.record)
		if o.searches != test.searches {
			t.Errorf("%s: %d searches, expected %d", name, o.searches, test.searches)
		}
	}
}

func TestLostSearchIsRepeatedAtTheNextTick(t *testing.T) {
	o := startOutage(t)
	o.loseBatch(2)
	o.write(unfenceFirst...)
	if o.hasLeader() || o.searches != 1 {
		t.Fatalf("%d searches before a tick, expected one that is lost", o.searches)
	}
	o.writer.Tick(time.UnixMilli(o.now))
	o.settle()
	if !o.hasLeader() {
		t.Error("the partition has no leader")
	}
}

// prepareFencing lets broker 1 lead the partition, and returns the first step of its fencing.
func prepareFencing(t *testing.T) (*outage, []records.Record) {
	o := startOutage(t)
	o.write(unfenceFirst...)
	vacate := records.NewPartitionChange(records.UUID{1}, 0)
	vacate.Leader = records.NoLeader
	return o, []records.Record{vacate}
}

// Broker 1 is fenced last, so a search between the steps would elect it again.
func TestNoSearchUndoesTheStepsOfAFencing(t *testing.T) {
	o, vacate := prepareFencing(t)
	fence := &records.BrokerRegistrationChange{BrokerID: 1, Fenced: 1}
	o.searches = 0

	o.send(track(vacate, topicNamed("a"), topicNamed("b"), []records.Record{fence}))
	o.settle()
	if o.hasLeader() || o.searches != 1 {
		t.Errorf("a leader: %v, after %d searches; expected none after one", o.hasLeader(), o.searches)
	}
}

func TestOnlyASearchInVainLetsOtherOperationsGoFirst(t *testing.T) {
	for name, test := range map[string]struct {
		before      func(*outage)
		searchFirst bool
	}{
		"just in vain":     {func(*outage) {}, false},
		"a second ago":     {func(o *outage) { o.now += minSearchYield.Milliseconds() }, true},
		"it found leaders": {func(o *outage) { o.write(unfenceFirst...) }, true},
		"in vain after that": {func(o *outage) {
			o.write(unfenceFirst...)
			o.write(&records.Partition{TopicID: records.UUID{1}, PartitionID: 2, Replicas: []int32{2}, ISR: []int32{2},
				Leader: records.NoLeader, Directories: make([]records.UUID, 1)}, &records.ClearELR{})
		}, false},
	} {
		o := startOutage(t)
		o.write(&records.Partition{TopicID: records.UUID{1}, PartitionID: 1, Replicas: []int32{2}, ISR: []int32{2},
			Leader: records.NoLeader, Directories: make([]records.UUID, 1)})
		test.before(o)

		searchFirst := false
		o.writer.WantLeaders()
		o.run(&Operation{Name: "test", Plan: func(*plan.View) plan.Result {
			searchFirst = o.writer.search.running
			return plan.Result{}
		}})
		if searchFirst != test.searchFirst || !o.writer.Idle() {
			t.Errorf("%s: the search comes first: %v", name, searchFirst)
		}
	}
}

// TestStepMayChangeATopicThatItCreatesAndDeletes prevents a crash of the controller when it looks for that topic in the
// images before and after the step.
func TestStepMayChangeATopicThatItCreatesAndDeletes(t *testing.T) {
	o := startOutage(t)
	stock := records.UUID{2}
	change := records.NewPartitionChange(stock, 0)
	change.Leader, change.ISR, change.Replicas = 2, []int32{2}, []int32{2, 1}
	step := []records.Record{
		&records.Topic{Name: "stock", TopicID: stock},
		&records.Partition{TopicID: stock, Replicas: []int32{1, 2}, ISR: []int32{1, 2}, Leader: 1, Directories: make([]records.UUID, 2)},
		change,
		&records.RemoveTopic{TopicID: stock},
	}

	op := o.send(track(step, topicNamed("a")))
	o.settle()
	if !op.succeeded() || o.searches != 0 {
		t.Errorf("the outcomes are %v after %d searches", op.outcomes, o.searches)
	}
}

// TestNewTermElectsTheLeadersThatTheLastOneHasMissed prevents a partition that stays offline after a failover.
func TestNewTermElectsTheLeadersThatTheLastOneHasMissed(t *testing.T) {
	o := startOutage(t)
	o.writer.StandDown()
	if err := o.commit(batchOf(t, o.endOffset(), unfenceFirst...)); err != nil {
		t.Fatal(err)
	}

	o.lead(2)
	if !o.hasLeader() {
		t.Error("the partition has no leader")
	}
}

// TestTransactionMayCauseASearch prevents a partition that stays offline, because its broker has returned in a large change.
func TestTransactionMayCauseASearch(t *testing.T) {
	o := startOutage(t)
	o.writer.cfg.MaxBatch = 300
	o.write(append(manyTopics(), unfenceFirst...)...)
	if !o.hasLeader() {
		t.Error("the partition has no leader")
	}
}

// TestInterruptedFencingHoldsUpNoSearchOfTheNextTerm prevents a node that never again elects leaders for offline partitions.
func TestInterruptedFencingHoldsUpNoSearchOfTheNextTerm(t *testing.T) {
	o, vacate := prepareFencing(t)
	o.writer.Schedule(&track(vacate, topicNamed("a")).Operation)
	o.writer.Step()
	o.writer.StandDown()
	o.settle()

	o.lead(2)
	if !o.hasLeader() {
		t.Error("the partition has no leader")
	}
}
