package history

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// by commits the records of one operation. more has further fields of its author.
func (l *fakeLog) by(api, more string, all ...records.Record) {
	time.Sleep(time.Millisecond) // each batch has its own time
	l.commit(l.batch(all...), fmt.Sprintf(`[{"n":%d,"api":%q%s}]`, len(all), api, more))
}

func (l *fakeLog) read(q events.Query) events.Page {
	l.t.Helper()
	page, err := l.Read(l.t.Context(), q)
	if err != nil {
		l.t.Fatal(err)
	}
	return page
}

// wantLast checks the sentences of the newest events.
func (l *fakeLog) wantLast(q events.Query, want ...string) {
	l.t.Helper()
	var got []string
	for _, e := range l.read(q).Events {
		got = append(got, e.Text)
	}
	if got = got[max(0, len(got)-len(want)):]; !slices.Equal(got, want) {
		l.t.Errorf("got %q\nwant %q", got, want)
	}
}

// restart continues with another process.
func (l *fakeLog) restart() *fakeLog {
	l.Close()
	return openWith(l.t, l.config.DataDir, l.image.Load(), l.config.MaxBytes, nil)
}

func setISR(name string, leader int32, isr ...int32) *records.PartitionChange {
	r := records.NewPartitionChange(topic(name).TopicID, 0)
	r.Leader, r.ISR = leader, isr
	return r
}

func fencing(broker int32, fenced int8) records.Record {
	return &records.BrokerRegistrationChange{BrokerID: broker, Fenced: fenced}
}

var onlyUnclean = events.Query{Types: []events.Type{events.PartitionsUnclean}}

func TestUncleanElectionsStandOutOfABrokersEvent(t *testing.T) {
	for topics, want := range map[int]string{
		1: "Records of partition t0-0 may be lost in an unclean election of a replica that was out of sync: " +
			"leader none → 3, ISR 1 → 3. Not all replicas' logs were compared.",
		500: "Records of 500 partitions may be lost in an unclean election of a replica that was out of sync: " +
			"500 got a new leader. Not all replicas' logs were compared.",
	} {
		synctest.Test(t, func(t *testing.T) {
			l := open(t, t.TempDir(), new(image.Image))
			l.createReplicated(topics+1, 1)
			var offline, elected []records.Record
			for i := range topics {
				offline = append(offline, setISR(fmt.Sprint("t", i), records.NoLeader, 1))
				elected = append(elected, setISR(fmt.Sprint("t", i), 3, 3))
			}
			clean := fmt.Sprint("t", topics)
			l.by("BrokerHeartbeat", "", append(offline, setISR(clean, records.NoLeader, 3), fencing(3, 1))...)
			l.by("BrokerHeartbeat", "", append(elected, setISR(clean, 3), fencing(3, -1))...)

			l.wantLast(events.Query{}, want, fmt.Sprintf(
				"Broker 3 was unfenced; %d partitions changed, %[1]d got a new leader.", topics+1))
			l.want(events.Query{Topic: "t0", Types: onlyUnclean.Types}, "t0")
			l.want(events.Query{Topic: clean, Types: onlyUnclean.Types})
			found, err := events.UncleanElections(t.Context(), l, time.Now().Add(-time.Hour))
			if err != nil || len(found) != 1 || found[0].Count != topics {
				t.Errorf("the lookup finds %+v, %v", found, err)
			}
			if found, _ = events.UncleanElections(t.Context(), l, time.Now().Add(time.Second)); len(found) > 0 {
				t.Errorf("the lookup finds the earlier %+v", found)
			}
		})
	}
}

// TestRestoreElectsNobody has partitions that still show an unclean election, one with a leader and one without.
func TestRestoreElectsNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t, t.TempDir(), new(image.Image))
		l.createReplicated(2, 1)
		for _, name := range []string{"t0", "t1"} {
			unclean := setISR(name, 3, 3)
			unclean.LeaderRecoveryState = image.Recovering
			l.by("ElectLeaders", "", unclean)
		}
		l.by("BrokerHeartbeat", "", setISR("t1", records.NoLeader))
		l.want(onlyUnclean, "t0", "t1")

		var restoration []records.Record
		for r := range l.image.Load().AfterLoss(time.Now()).Records {
			if reused, isPartition := r.(*records.Partition); isPartition {
				partition := *reused
				partition.Directories = nil // The fake log writes version 0.
				r = &partition
			}
			restoration = append(restoration, r)
		}
		l.by("", "", restoration...)
		l.want(onlyUnclean, "t0", "t1")
	})
}

func TestElectionNamesTheLogsThatItHasCompared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t, t.TempDir(), new(image.Image))
		l.createReplicated(2, 1)
		l.by("BrokerHeartbeat", "", setISR("t0", records.NoLeader, 1), setISR("t1", records.NoLeader, 1))
		l.by("UncleanRecovery", `,"logs":{"1":"that of broker 1 is empty"}`, setISR("t0", 3, 3), setISR("t1", 3, 3))

		l.wantLast(onlyUnclean, "Records of partition t1-0 may be lost in an unclean recovery: "+
			"leader none → 3, ISR 1 → 3. The logs of partition 0: that of broker 1 is empty.")
	})
}

func TestEventSaysWhetherAllLogsWereCompared(t *testing.T) {
	const topics = 500 // They get one summary.
	for marks, want := range map[string][2]bool{
		strings.Repeat("y", topics):                  {true, true},
		"yn" + strings.Repeat("y", topics-len("yn")): {false, true},
		"": {false, false}, // An earlier release has written the elections.
	} {
		synctest.Test(t, func(t *testing.T) {
			l := open(t, t.TempDir(), new(image.Image))
			l.createReplicated(topics, 1)
			var offline, elected []records.Record
			for i := range topics {
				offline = append(offline, setISR(fmt.Sprint("t", i), records.NoLeader, 1))
				elected = append(elected, setISR(fmt.Sprint("t", i), 3, 3))
			}
			l.by("BrokerHeartbeat", "", offline...)
			l.by("UncleanRecovery", `,"compared":"`+marks+`"`, elected...)
			synctest.Wait()

			found, err := events.UncleanElections(t.Context(), l, time.Now().Add(-time.Hour))
			if err != nil || len(found) != 1 {
				t.Fatalf("the lookup finds %+v, %v", found, err)
			}
			if all, known := found[0].LogsCompared(); [2]bool{all, known} != want {
				t.Errorf("after the marks %.5q: %s", marks, found[0].Text)
			}
		})
	}
}

// TestLastReplicaInSyncReturnsFromAnUncleanShutdown has no ELR, so the election itself looks clean.
func TestLastReplicaInSyncReturnsFromAnUncleanShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t, t.TempDir(), new(image.Image))
		l.createReplicated(1, 1)
		for i, author := range []string{"", `,"unclean":true`, ""} {
			l.by("BrokerSessionExpiry", "", setISR("t0", records.NoLeader, 1), fencing(1, 1))
			l.by("BrokerRegistration", author, &records.RegisterBroker{
				BrokerID: 1, IncarnationID: records.UUID{2, byte(i)}, Fenced: true,
			})
			l = l.restart()
			l.by("BrokerHeartbeat", "", setISR("t0", 1), fencing(1, -1))
			if author != "" {
				l.wantLast(events.Query{}, "Broker 1 registered after an unclean shutdown.",
					"Records of partition t0-0 may be lost because the last in-sync replica became leader again after an "+
						"unclean shutdown: leader none → 1. Not all replicas' logs were compared.",
					"Broker 1 was unfenced; 1 partition changed, 1 got a new leader.")
			}
		}
		l.want(onlyUnclean, "t0")
	})
}

func TestFencingDuringTheWaitForLogsDoesNotHideAnUncleanShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t, t.TempDir(), new(image.Image))
		l.createReplicated(1, 1)
		l.by("BrokerSessionExpiry", "", setISR("t0", records.NoLeader, 1), fencing(1, 1))
		mark := &records.Config{
			ResourceType: image.ConfigBroker, ResourceName: "2147483647", Name: "yakt.balance.policy.recovery.crashed.1", Value: new("true"),
		}
		l.by("BrokerRegistration", `,"unclean":true`, mark, &records.RegisterBroker{BrokerID: 1, IncarnationID: records.UUID{2}, Fenced: true})
		for _, fenced := range []int8{-1, 1, -1} {
			l.by("BrokerHeartbeat", "", fencing(1, fenced))
		}
		l.by("UncleanRecovery", "", setISR("t0", 1))
		l.want(onlyUnclean, "t0")
	})
}

func TestWrongGuessOfACrashIsCorrected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t, t.TempDir(), new(image.Image))
		l.createReplicated(1, 1)
		for _, restart := range []bool{false, true} {
			l.by("BrokerCrash", "", fencing(1, 1))
			l.by("BrokerSessionExpiry", "", fencing(2, 1))
			if restart {
				l = l.restart()
			}
			l.by("BrokerHeartbeat", "", fencing(2, -1))
			l.by("BrokerHeartbeat", "", fencing(1, -1))
			l.wantLast(events.Query{}, "Broker 2 was unfenced.", "Broker 1 had not crashed after all, and was unfenced.")
		}
		l.by("BrokerCrash", "", fencing(1, 1))
		l.by("BrokerRegistration", "", &records.RegisterBroker{BrokerID: 1, IncarnationID: records.UUID{2}, Fenced: true})
		l.by("BrokerHeartbeat", "", fencing(1, -1))
		l.wantLast(events.Query{}, "Broker 1 was fenced because it crashed.", "Broker 1 registered.", "Broker 1 was unfenced.")
	})
}

func TestRecordsThatChangeNothingHaveNoEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t, t.TempDir(), new(image.Image))
		l.createReplicated(1, 1)
		all := []records.Record{
			&records.Config{ResourceType: image.ConfigTopic, ResourceName: "t0", Name: "retention.ms", Value: new("1")},
			&records.Config{ResourceType: image.ConfigTopic, ResourceName: "t0", Name: "segment.ms"},
			&records.ClientQuota{Entity: []records.QuotaEntity{{Type: "user"}}, Key: "producer_byte_rate", Value: 1},
			&records.FeatureLevel{Name: "group.version", Level: 1},
			&records.RegisterBroker{BrokerID: 4, IncarnationID: records.UUID{1}},
			setISR("t0", records.LeaderUnchanged, 1, 2),
		}
		for _, r := range all {
			l.by("Any", "", r)
		}
		first := l.read(events.Query{})
		l.by("Any", "", all...)
		if again := l.read(events.Query{}); len(first.Events) != 4+5 || !reflect.DeepEqual(again.Events, first.Events) {
			t.Errorf("%+v became %+v", first.Events, again.Events)
		}
	})
}

// TestEventsShowTheStatesOfTheImage mixes changes that need no replay with others.
func TestEventsShowTheStatesOfTheImage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t, t.TempDir(), new(image.Image))
		l.createReplicated(2, 1)
		state := func() events.PartitionState {
			orders, _ := l.image.Load().TopicByName("t0")
			p, _ := orders.Partition(0)
			return events.PartitionState{Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR, ELR: append([]int32(nil), p.ELR...)}
		}
		eligible := setISR("t0", records.LeaderUnchanged, 2)
		eligible.EligibleLeaderReplicas = []int32{1}
		var want []events.Partition
		for _, r := range []records.Record{
			setISR("t0", records.LeaderUnchanged, 1, 2), setISR("t1", records.LeaderUnchanged, 2), setISR("t0", 2), eligible,
			new(records.ClearELR), setISR("t0", records.LeaderUnchanged, 2, 3), setISR("t0", 1, 1),
			setISR("t0", records.LeaderUnchanged, 1, 2, 3),
		} {
			before := state()
			l.commit(l.batch(r), "")
			if c, ok := r.(*records.PartitionChange); ok && c.TopicID == topic("t0").TopicID {
				want = append(want, events.Partition{Before: before, After: state()})
			}
		}
		var got []events.Partition
		for _, e := range l.read(events.Query{Topic: "t0"}).Events {
			got = append(got, e.Partitions...)
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v\nwant %+v", got, want)
		}
	})
}

func TestChangesOfISRsHaveADirectionAndDoNotFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t, t.TempDir(), new(image.Image))
		l.createReplicated(30, 1)
		alter := func(name string, isr ...int32) {
			l.by("AlterPartition", "", setISR(name, records.LeaderUnchanged, isr...))
		}
		alter("t0", 1, 2)
		alter("t0", 1, 2, 3)
		l.wantLast(events.Query{},
			"The ISR of partition t0-0 shrank at the request of leader 1: ISR 1,2,3 → 1,2.",
			"The ISR of partition t0-0 grew at the request of leader 1: ISR 1,2 → 1,2,3.")
		l.by("DeleteTopics", "", &records.RemoveTopic{TopicID: topic("t1").TopicID})
		start := l.read(events.Query{}).Next
		for range 200 {
			alter("t0", 1, 2)
			alter("t0", 1, 2, 3)
		}
		alter("t3", 1)
		const folded = "201 ISRs shrank and 200 grew at the request of their leaders."
		l.wantLast(events.Query{Limit: 10}, "Topic t1 was deleted with its 1 partition.", folded)
		after := must(events.ParsePosition(start))
		if page := l.read(events.Query{After: &after}); len(page.Events) != 1 || page.Events[0].Text != folded ||
			page.Events[0].ID != page.Next || page.Events[0].Offset != after.Offset+1 {
			t.Errorf("forwards: %+v", page)
		}
		for _, q := range []events.Query{{Topic: "t0"}, {Types: []events.Type{events.PartitionsChanged}}, {Follow: true}} {
			if q.After, q.Limit = &after, 50; len(l.read(q).Events) != 50 {
				t.Errorf("%+v lacks single changes", q)
			}
		}
	})
}

func TestNewestEventsNeedNoRowsOfTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := openWith(t, t.TempDir(), new(image.Image), 1<<20, nil)
		l.createReplicated(2000, 1)
		for range 5 {
			l.bounce(1000)
		}
		l = l.restart()
		page := l.read(events.Query{Limit: 12})
		if len(page.Events) != 12 || page.Events[0].Type != events.BrokerFenced || l.files() < 4 {
			t.Errorf("%d files have %+v", l.files(), page)
		}
		if l.store.cache.entries[0].file != nil {
			t.Error("the query has read a whole file")
		}
	})
}

func TestChangesOfPartitionsCannotPushOutOtherEvents(t *testing.T) {
	tier.Gate(t)
	synctest.Test(t, func(t *testing.T) {
		const limit = 128 << 10
		l := openWith(t, t.TempDir(), new(image.Image), limit, nil)
		l.createReplicated(200, 1)
		l.by("DeleteTopics", "", &records.RemoveTopic{TopicID: topic("t1").TopicID})
		l.by("CreateAcls", "", &records.AccessControlEntry{ID: records.UUID{1}, ResourceType: 2, PatternType: 3})
		l.by("ElectLeaders", "", setISR("t0", records.NoLeader, 1))
		l.by("ElectLeaders", "", setISR("t0", 2, 2))
		l.by("AlterPartition", "", setISR("t0", records.LeaderUnchanged, 1, 2, 3))
		for range 100 { // ten times the limit
			time.Sleep(time.Second)
			l.bounce(5)
		}
		check := func(l *fakeLog) {
			t.Helper()
			kinds := []events.Type{events.TopicDeleted, events.ACLCreated, events.PartitionsUnclean}
			if page := l.want(events.Query{Types: kinds}, "t1", "acl.created", "t0"); !page.Whole || page.Thinned.IsZero() {
				t.Errorf("the page is %+v", page)
			}
			if n := len(l.read(events.Query{Types: []events.Type{events.BrokerFenced}, Limit: 1000}).Events); n != 100 {
				t.Errorf("%d fencings are left", n)
			}
			// The creation is not the last change that fits, only the last one that is known.
			none := func(events.Partition) bool { return false }
			found, err := events.LastChanges(t.Context(), l, "t2", []int32{0}, none)
			if err != nil || found.Whole || len(found.Events) > 0 {
				t.Errorf("a lookup has passed the dropped changes: %+v, %v", found, err)
			}
			if found, _ = events.LastChanges(t.Context(), l, "t2", []int32{0}, nil); found.Events[0].Cause != events.LeaderRequest {
				t.Errorf("the newest change is %+v", found)
			}
			if l.files() > 20 || l.store.size() > limit {
				t.Errorf("%d files have %d bytes", l.files(), l.store.size())
			}
		}
		check(l)
		l = l.restart()
		check(l)
		check(openWith(t, t.TempDir(), l.image.Load(), limit, l.answer)) // a new node
	})
}
