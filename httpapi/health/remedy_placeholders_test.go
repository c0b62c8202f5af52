package health

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

// placeholder matches a command that still needs a name.
var placeholder = regexp.MustCompile("`yakt [^`]*\\b(ID|TOPIC|PARTITION|REPLICAS|N|KEY)\\b")

func TestRemediesNameTheirBrokersAndTopics(t *testing.T) {
	pair := allThree[:2]
	for _, test := range []struct {
		code  string
		fault func(*world)
		want  []string
	}{
		{"BROKER_FENCED", func(w *world) { w.fence(true, 102) }, []string{"`yakt drain 102 --yes --wait`", "`yakt unregister 102`"}},
		{"BROKER_FENCED", func(w *world) { w.fence(true, 102, 104) }, []string{"`yakt drain 102 --yes --wait`", "same goes for broker 104"}},
		{"BROKER_QUERIES_SUSPENDED", func(w *world) { w.seen(report.QueriesSuspended, 102, 104) },
			[]string{"`yakt brokers resume-queries 102` and `yakt brokers resume-queries 104`"}},
		{"CONTROLLER_DOWN", func(w *world) { w.Members[2].Reachable, w.Members[2].Node = false, nil }, []string{"`yakt quorum remove 3`"}},
		{"CONTROLLER_SET_ASIDE", func(w *world) {
			w.Members[2].Address = "[::1]:5010"
			w.Members[2].Node.SetAside, w.Members[2].Node.TakenForCopy = "it is a copy", true
		}, []string{"`yakt quorum readmit '3/[::1]:5010'`"}},
		{"PARTITIONS_UNDER_REPLICATED", func(w *world) { w.add([]int32{101, 102, 108, 109}, pair) }, []string{"`yakt drain 108 109 --yes`"}},
		{"PARTITIONS_OFFLINE", func(w *world) {
			w.add(pair[:1], pair[:1])
			w.fence(true, 101)
		}, []string{"`yakt why t`"}},
		{"NEXT_BROKER_FAILURE", func(w *world) { w.add(pair, pair) }, []string{"`yakt replicas t 3 --yes`"}},
		// Two replicas would not be enough for the min.insync.replicas of 2.
		{"NEXT_BROKER_FAILURE", func(w *world) { w.add(pair[:1], pair[:1]) }, []string{"`yakt replicas t 3 --yes`"}},
		// The command must not take a replica from the other partition.
		{"NEXT_BROKER_FAILURE", func(w *world) {
			w.add(pair, pair)
			w.add([]int32{101, 102, 103, 104}, []int32{101, 102, 103, 104})
		}, []string{"`yakt replicas t 4 --yes`"}},
		{"NEXT_BROKER_FAILURE", func(w *world) {
			w.add(pair, pair)
			w.replay(&records.Topic{Name: "-t", TopicID: records.UUID{8}},
				&records.Partition{TopicID: records.UUID{8}, Replicas: pair, ISR: pair, Leader: 101, Directories: []records.UUID{{1, 101}, {1, 102}}})
		}, []string{"`yakt replicas t 3 --yes`", "`yakt replicas --yes -- -t 3`"}},
		{"GOALS_REACHED", func(w *world) { w.balancer(report.GoalsReached, drain103, repair104) },
			[]string{"`yakt drain 103 --undo`", "`yakt unregister 103`", "`yakt unregister 104`"}},
		{"GOALS_BLOCKED", func(w *world) {
			w.balancer(report.GoalsBlocked, drain103, repair104, report.Goal{Kind: report.GoalReplicas, Topic: "t", Replicas: 4})
		}, []string{"run `yakt drain 103 --undo` and `yakt replicas t 4 --undo`."}},
		{"LEGACY_CONFIGS", func(w *world) {
			w.replay(&records.FeatureLevel{Name: "metadata.version", Level: int16(levelKafka41 - 1)},
				&records.Config{ResourceType: image.ConfigTopic, ResourceName: "t", Name: "segment.bytes", Value: new("100")})
		}, []string{"`yakt topics alter t --delete segment.bytes`"}},
		{"PARTITIONS_IN_ONE_RACK", func(w *world) {
			for i, rack := range "aaabb" {
				id := int32(101 + i)
				w.replay(&records.RegisterBroker{BrokerID: id, IncarnationID: records.UUID{1}, LogDirs: dirsOf(id), Rack: new(string(rack))})
			}
			w.add(allThree, allThree)
			w.add([]int32{101, 102, 104}, []int32{101, 102, 104})
		}, []string{"`yakt reassign start t 0 101,102,105`"}},
	} {
		w := newWorld(true)
		test.fault(w)
		remedy := remedyOf(t, Status(w.img, w.Facts, seesAll).Checks, test.code)

		isMissing := func(text string) bool { return !strings.Contains(remedy, text) }
		if slices.ContainsFunc(test.want, isMissing) || placeholder.MatchString(remedy) {
			t.Errorf("%s: got %q, want %q and no placeholder", test.code, remedy, test.want)
		}
	}
}

func TestRemedyKeepsItsPlaceholdersForAHiddenTopic(t *testing.T) {
	w := newWorld(true)
	w.add(allThree[:2], allThree[:2])
	hides := func(string) bool { return false }
	withoutTopic, withoutConfigs := seesAll, seesAll
	withoutTopic.Topic = hides
	withoutConfigs.Configs = hides

	for _, sight := range []Sight{withoutTopic, withoutConfigs} {
		remedy := remedyOf(t, Status(w.img, w.Facts, sight).Checks, "NEXT_BROKER_FAILURE")
		if !strings.Contains(remedy, "`yakt replicas TOPIC N --yes`") {
			t.Errorf("got %q, want the placeholders", remedy)
		}
	}
}

// The controller holds the minimum at 1 while a single replica is copied. Advice by that value could cut the move short.
func TestRemedyLeavesAHeldTopicToItsMove(t *testing.T) {
	w := newWorld(true)
	w.add(allThree[:1], allThree[:1])
	w.setMinISR(image.ConfigTopic, "t", 1)
	remedy := func() string { return remedyOf(t, Status(w.img, w.Facts, seesAll).Checks, "NEXT_BROKER_FAILURE") }
	if got := remedy(); !strings.Contains(got, "`yakt replicas t 3 --yes`") {
		t.Errorf("with a minimum of its own: got %q, want a factor of 3", got)
	}

	w.replay(&records.Config{
		ResourceType: image.ConfigBroker, ResourceName: "2147483647",
		Name: "yakt.balance.policy.minisr.held." + topicID.String(), Value: new("1"),
	})
	if got := remedy(); strings.Contains(got, "`") || !strings.Contains(got, "replicas are being added") {
		t.Errorf("with a held minimum: got %q, want no command for the topic", got)
	}
}

func remedyOf(t *testing.T, checks []Check, code string) string {
	t.Helper()
	i := slices.IndexFunc(checks, func(c Check) bool { return c.Code == code })
	if i < 0 {
		t.Fatalf("%s is missing from %+v", code, checks)
	}
	return checks[i].Remedy
}
