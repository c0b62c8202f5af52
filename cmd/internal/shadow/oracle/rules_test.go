package oracle

import (
	"cmp"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// example is a decision that a rule explains, with similar ones that no rule may explain.
type example struct {
	rule  string
	scene scene
	// nearMisses have only what they change in the scene.
	nearMisses []scene
}

const offline = "leader=- isr= "

var (
	changeISR = new(kmsg.AlterPartitionRequest)
	reassign  = new(kmsg.AlterPartitionAssignmentsRequest)
	elect     = new(kmsg.ElectLeadersRequest)
)

var examples = []example{
	{"BrokerRegistration",
		scene{request: register(4, 4), apacheError: kerr.DuplicateBrokerRegistration, onlyYAKt: registered(4, true)},
		[]scene{
			{request: register(4, -1)}, {request: register(1, 1)}, {apacheError: kerr.InvalidRegistration},
			{onlyYAKt: registered(4, false)}, {onlyYAKt: []records.Record{}}, {yaktError: kerr.PolicyViolation},
		}},
	{"BrokerRegistration",
		scene{
			request: register(4, 4), old: "replicas=45 leader=- isr=4 elr=1", yakt: "isr= elr=4",
			apacheError: kerr.DuplicateBrokerRegistration, onlyYAKt: registered(4, true),
		},
		[]scene{{apache: "elr="}}},
	{"malformed registrations",
		scene{request: register(9, -1), yaktError: kerr.InvalidRegistration},
		[]scene{{request: register(1, -1)}}},
	{"AssignReplicasToDirs",
		scene{request: assignReplica(directoryOf(2)), apache: "lost=1", yaktError: kerr.LogDirNotFound},
		[]scene{{request: assignReplica(directoryOf(1))}, {request: assignReplica(records.DirectoryLost)}}},
	{ruleNewDisk,
		scene{request: assignReplica(directoryOf(1)), old: offline + "lost=1", apache: "lost=", yaktError: kerr.LeaderNotAvailable},
		[]scene{{old: "leader=2 isr=2"}, {old: "lost=2"}, {old: "replicas=1"}}},
	{ruleNewDisk,
		scene{old: "elr=23 lost=2", apache: "lost=", yakt: "lost= elr=3"},
		[]scene{{old: "lost="}, {yakt: "elr="}}},
	{ruleLostDirectory,
		scene{request: changeISR, old: "lost=2", apache: "isr=12", yaktError: kerr.IneligibleReplica},
		[]scene{{old: "lost=3"}, {old: "isr=123"}}},
	{ruleLostDirectory,
		scene{request: changeISR, old: "lost=23", apache: "isr=12", yakt: "isr=12 lost=3"},
		[]scene{{yakt: "lost="}, {request: elect}}},
	{ruleLostDiskMove,
		scene{request: reassign, old: "leader=- lost=1 adding=3", apache: "replicas=12 adding=", yaktError: kerr.InvalidReplicaAssignment},
		[]scene{{old: "lost=2"}, {apache: "replicas=321"}}},
	{ruleLostDiskMove,
		scene{
			request: changeISR, old: "isr=123 lost=3 removing=12", apacheError: kerr.NewLeaderElected,
			apache: "replicas=3 isr=3 removing= leader=- epoch=1",
		},
		[]scene{{old: "lost="}, {yakt: "leader=2 epoch=1"}}},
	{ruleLostDiskMove,
		scene{
			request: moveTo(3), old: "isr=13 lost=3",
			apache: "replicas=3 isr=3 leader=- last=1 epoch=1", yakt: "replicas=312 removing=12",
		},
		[]scene{{old: "lost="}, {request: moveTo(2)}}},
	{ruleLostDiskMove,
		scene{
			request: &kmsg.BrokerHeartbeatRequest{BrokerID: 5, WantShutdown: true}, old: "replicas=352 isr=523 leader=5 lost=3 removing=25",
			apache: "replicas=3 isr=3 removing= leader=- last=5 epoch=1", yakt: "isr=23 leader=2 epoch=1",
		},
		[]scene{{old: "lost="}}},
	{ruleNewDisk,
		scene{request: assignReplica(directoryOf(1)), old: offline + "lost=1", onlyYAKt: deferredPage("deferred.1.0.a.b.0")},
		[]scene{{old: "lost="}, {onlyYAKt: deferredPage("deferred.2.0.a.b.0")}, {onlyYAKt: deferredPage("other")}}},
	// In the next three examples only YAKt's result matters. The other one is made up.
	{ruleNewTarget,
		scene{request: moveTo(1, 2, 3), old: "replicas=321 isr=12 adding=3 removing=1", yakt: "replicas=123 removing="},
		[]scene{{request: moveTo(3, 2)}, {old: "adding= removing="}}},
	{ruleNewTarget,
		scene{request: moveTo(1, 2), old: "replicas=321 isr=12 adding=3 removing=1", yakt: "replicas=12 adding= removing= epoch=1"},
		[]scene{{old: "isr=1"}, {old: "lost=12"}}},
	{ruleElectionEndsMove,
		scene{
			request: moveTo(1), old: offline + "replicas=214 elr=1 adding=2 removing=14",
			yakt: "replicas=1 leader=1 isr=1 elr= adding= removing= epoch=1",
		},
		[]scene{{request: moveTo(1, 2)}, {old: "elr=4"}}},
	{ruleNobodyElected,
		scene{request: elect, old: "leader=2 isr=2 lost=2", apache: "leader=- epoch=1", yaktError: kerr.PreferredLeaderNotAvailable},
		[]scene{{apache: "leader=1"}}},
	{"added partitions",
		scene{request: addPartition(1, 2), old: "removing=3", apacheError: kerr.InvalidReplicaAssignment, onlyYAKt: added("isr=12")},
		[]scene{
			{request: addPartition(1)}, {old: "replicas=12 removing="}, {onlyYAKt: []records.Record{}},
			{onlyYAKt: added("isr=1")}, {onlyYAKt: added("isr=12 leader=2")}, {onlyYAKt: added("replicas=13 isr=13")},
		}},
	{ruleELROff,
		scene{request: turnOff(records.FeatureELRVersion), old: offline, yaktError: kerr.InvalidUpdateVersion},
		[]scene{{old: "isr=1"}, {request: turnOff(records.FeatureShareVersion)}}},
	{ruleELROff,
		scene{
			request: turnOff(records.FeatureELRVersion), old: "elr=2", yakt: "elr=",
			both: []records.Record{&records.FeatureLevel{Name: records.FeatureELRVersion}},
		},
		[]scene{{both: []records.Record{}}}},
	{"ACL requests",
		scene{request: createACL("fe80::%1/64"), yaktError: kerr.InvalidRequest},
		[]scene{{request: createACL("fe80::/64")}}},
	{"configs for a controller's id",
		scene{request: setConfig("9", "leader.replication.throttled.rate", "1"), yaktError: kerr.InvalidConfig},
		[]scene{{request: setConfig("1", "leader.replication.throttled.rate", "1")}, {request: setConfig("9", "max.connections", "9")}}},
	{"a controller's log levels",
		scene{request: setLogLevel("9"), yaktError: kerr.InvalidRequest},
		[]scene{{request: setLogLevel("1")}, {yaktError: kerr.InvalidConfig}}},
	{"`cordoned.log.dirs`",
		scene{request: setConfig("1", "cordoned.log.dirs", " "), apacheError: kerr.InvalidConfig, onlyYAKt: cordoned(" ")},
		[]scene{{request: setConfig("1", "cordoned.log.dirs", "*")}, {onlyYAKt: cordoned("*")}}},
	{"lists of throttled replicas",
		scene{request: setConfig("t", "leader.replication.throttled.replicas", "0:2147483648"), yaktError: kerr.InvalidConfig},
		[]scene{{request: setConfig("t", "leader.replication.throttled.replicas", "0:2147483647")}}},
	{"numbers in configs",
		scene{request: setConfig("t", "retention.ms", "٣"), yaktError: kerr.InvalidConfig},
		[]scene{{request: setConfig("t", "retention.ms", "3")}}},
	{"the node that configs are for",
		scene{request: setConfig("01", "log.roll.ms", "1"), yaktError: kerr.InvalidRequest},
		[]scene{{request: setConfig("1", "log.roll.ms", "1")}, {request: setConfig("", "log.roll.ms", "1")}}},
	{"broker configs that no broker has forwarded",
		scene{request: setConfig("1", "log.roll.ms", "soon"), yaktError: kerr.InvalidConfig},
		[]scene{{request: setConfig("1", "log.roll.ms", "1000")}, {request: setConfig("t", "segment.ms", "soon")}}},
	{"placement of new replicas",
		scene{request: createTopic(), apache: "isr=123", yakt: "replicas=324 isr=32 leader=3"},
		[]scene{
			{request: createTopic(kmsg.CreateTopicsRequestTopicReplicaAssignment{})},
			{yakt: "replicas=32"}, {yakt: "replicas=325"}, {yakt: "isr=324"},
		}},
	{"partitions that a request does not name",
		scene{request: register(2, -1), old: "removing=3", apache: "replicas=12 removing= epoch=1"},
		[]scene{{old: "elr=2"}, {old: "isr=12"}, {request: changeISR}}},
	{"partitions that a request does not name",
		scene{request: &kmsg.BrokerHeartbeatRequest{BrokerID: 2}, old: offline, apache: "leader=3 isr=3 epoch=1"},
		[]scene{{apache: "leader=2 isr=2"}}},
	{"partitions that a request does not name",
		scene{request: setConfig("t", "retention.ms", "3"), old: offline + "elr=2", apache: "elr=23"},
		[]scene{{old: "leader=1 isr=1"}, {apache: "leader=2 isr=2"}, {request: elect}}},
	{"partitions that a request does not name",
		scene{request: &kmsg.BrokerHeartbeatRequest{BrokerID: 4}, old: offline + "elr=34", apache: "leader=3 isr=3 elr=4 epoch=1"},
		[]scene{{old: "replicas=1234"}}},
	{"controlled shutdown",
		scene{request: &kmsg.BrokerHeartbeatRequest{BrokerID: 5}, old: "replicas=125 leader=- isr=5", yakt: "isr= elr=5"},
		[]scene{{yakt: "elr="}, {yakt: "elr= isr=1 leader=1 epoch=1 recovering=1"}}},
	{"an ELR beside a full ISR",
		scene{old: "isr=12 elr=3", apache: "isr=1 elr=23", yakt: "isr=1 elr=2"},
		[]scene{{old: "isr=1 elr=23"}, {yakt: "elr="}}},
	{"an ELR beside a full ISR",
		scene{old: "isr=12 elr=3", apache: "leader=3 isr=3 elr=12 epoch=1", yakt: offline + "elr=12 last=1 epoch=1"},
		[]scene{{old: "isr=1 elr=23"}, {yakt: "last="}}},
	{RuleTwoEffects,
		scene{
			request: assignReplica(records.UUID{2}), old: offline + "replicas=1234 elr=14 last=4",
			apache: "leader=1 isr=1 elr=4 last= lost=1 epoch=1", yakt: "lost=1",
		},
		[]scene{{apache: "lost=", yakt: "lost="}, {yakt: "elr="}, {yakt: "last=1"}, {yakt: "epoch=2"}}},
	{RuleTwoEffects,
		scene{request: assignReplica(records.UUID{2}), old: "adding=2", apache: "adding=", yakt: "adding= lost=1"},
		[]scene{{old: "adding="}, {request: assignReplica(directoryOf(1))}}},
	{ruleRemovedReplica, // The last known leader is not elected, because the request has put it on a failed disk.
		scene{request: assignReplica(records.UUID{2}), old: offline + "elr=4 last=1", apache: "lost=1", yakt: "elr= lost=1"},
		[]scene{{old: "elr=2"}, {yakt: "elr=1 epoch=2 recovering=1"}}},
	{ruleOnlyRemoved,
		scene{
			request: elect, old: offline + "elr=4 last=2",
			apache: "leader=1 isr=1 elr= last= epoch=1 recovering=1", yakt: "leader=2 isr=2 elr= last= epoch=1 recovering=1",
		},
		[]scene{{old: "elr=34"}, {old: "elr="}, {yakt: "leader=3 isr=3"}}},
	{ruleOwnMinimum,
		scene{request: changeISR, first: "replicas=1", old: "isr=12", apache: "isr=1", yakt: "isr=1 elr=2"},
		[]scene{{first: "replicas=12"}, {old: "isr=123", apache: "isr=13", yakt: "isr=13"}}},
	{ruleRemovedReplica,
		scene{old: "elr=24", yakt: "elr=2"},
		[]scene{{old: "replicas=1234"}, {yakt: "elr="}}},
	{"a replica that a reassignment adds",
		scene{old: offline + "elr=24 last=4", apache: "replicas=1234", yakt: "replicas=1234 elr=2 last="},
		[]scene{{old: "replicas=1234"}, {old: "last=2"}}},
	{ruleOnlyRemoved,
		scene{
			request: elect, old: offline + "elr=4 last=2", apacheError: kerr.PreferredLeaderNotAvailable,
			yakt: "leader=2 isr=2 elr= last= epoch=1 recovering=1",
		},
		[]scene{{old: "elr=34"}, {old: "last=3"}, {old: "lost=2"}, {yakt: "recovering=0"}}},
	{"an election that reaches `min.insync.replicas`",
		scene{old: offline + "elr=123", apache: "leader=1 isr=12 elr=3", yakt: "leader=1 isr=12 elr="},
		[]scene{{apache: "isr=1", yakt: "isr=1"}}},
	{"the last known leader",
		scene{old: offline, apache: "last=5"},
		[]scene{{apache: "last=1"}}},
	{"the last member of the ISR and the ELR",
		scene{request: register(4, -1), old: offline + "replicas=45 elr=4", apache: "elr=", yakt: "elr= last=4"},
		[]scene{{old: "last=5"}, {old: "elr=45", apache: "elr=5", yakt: "elr=5"}, {yakt: "last=5"}}},
	{ruleActiveFollower,
		scene{request: failDisk(2), old: "replicas=1235 isr=1235", apache: "isr=135", yakt: "isr=135 epoch=1"},
		[]scene{
			{request: changeISR}, {request: failDisk(3)}, {old: "isr=135"},
			{request: failDisk(5), apache: "isr=123", yakt: "isr=123"}, {old: "leader=-"},
			{old: "isr=12", apache: "isr=1 elr=2", yakt: "isr=1 elr=2"},
		}},
	{ruleActiveFollower,
		scene{
			request: assignReplica(records.DirectoryLost), old: "leader=2 isr=123 lost=1",
			apache: "isr=23 failed=1", yakt: "isr=23 failed=1 epoch=1",
		},
		[]scene{{yakt: "elr=1"}}},
}

// failDisk returns the heartbeat that reports a broker's directory as failed.
func failDisk(broker int32) kmsg.Request {
	return &kmsg.BrokerHeartbeatRequest{BrokerID: broker, OfflineLogDirs: [][16]byte{directoryOf(broker)}}
}

// with returns the scene with some changes.
func (s scene) with(change scene) scene {
	s.request = cmp.Or(change.request, s.request)
	s.apacheError = cmp.Or(change.apacheError, s.apacheError)
	s.yaktError = cmp.Or(change.yaktError, s.yaktError)
	s.first = cmp.Or(change.first, s.first)
	s.old += " " + change.old
	s.apache += " " + change.apache
	s.yakt += " " + change.yakt
	if change.both != nil {
		s.both = change.both
	}
	if change.onlyYAKt != nil {
		s.onlyYAKt = change.onlyYAKt
	}
	return s
}

func isUnexplained(d Difference) bool { return len(d.Rules) == 0 }

func TestRulesExplainTheirDifferences(t *testing.T) {
	for _, e := range examples {
		differences := Compare(e.scene.decision())
		lacksRule := func(d Difference) bool { return !slices.Contains(d.Rules, e.rule) }
		if len(differences) == 0 || slices.ContainsFunc(differences, lacksRule) {
			t.Errorf("the rule %q does not explain %v", e.rule, differences)
		}
	}
}

func TestRulesHideNothingElse(t *testing.T) {
	// Each example also gets a second difference in each field of the partition.
	var mistakes []scene
	for word := range strings.FieldsSeq("leader=6 isr=16 elr=6 last=6 replicas=1236 adding=6 removing=6 lost=12345") {
		mistakes = append(mistakes, scene{yakt: word})
	}

	for _, e := range examples {
		changes := slices.Concat(e.nearMisses, mistakes)
		if e.scene.yaktError != nil {
			changes = append(changes, scene{yaktError: kerr.PolicyViolation})
		}
		for _, change := range changes {
			if !slices.ContainsFunc(Compare(e.scene.with(change).decision()), isUnexplained) {
				t.Errorf("the example of %q is still explained with %+v", e.rule, change)
			}
		}
	}
}

// plausibleMistakes returns each other value that a field of a partition could have among the brokers of the examples.
func plausibleMistakes() []string {
	words := strings.Fields("leader=- leader=1 leader=2 leader=3 leader=4 leader=5 epoch=0 epoch=1 recovering=0 recovering=1")
	for field := range strings.FieldsSeq("isr elr last adding removing lost replicas") {
		for list := range strings.FieldsSeq("1 2 3 4 5 12 21 13 23 32 123 321 1234") {
			words = append(words, field+"="+list)
		}
		if field != "replicas" {
			words = append(words, field+"=")
		}
	}
	return words
}

func TestRulesAcceptOnlyOneResult(t *testing.T) {
	tier.Gate(t)
	for _, e := range examples {
		right := e.scene.decision().yaktPartition()
		for _, mistake := range plausibleMistakes() {
			d := e.scene.with(scene{yakt: mistake}).decision()
			got := d.yaktPartition()
			slices.Sort(got.ELR)
			isApaches := reflect.DeepEqual(got, partitionAt(After(d.Before, d.Apache.Records), d.place()))
			if !isApaches && !reflect.DeepEqual(got, right) && !slices.ContainsFunc(Compare(d), isUnexplained) {
				t.Errorf("the example %q of %q is still explained with %s", e.scene.old, e.rule, mistake)
			}
		}
	}
}

func TestElectionsOfOfflinePartitionsAreChecked(t *testing.T) {
	for _, c := range []struct {
		rule               string
		old, apache, right string
		wrong              []string
		unclean, onNewDisk bool
	}{
		{rule: ruleElectsAtOnce, old: "last=2", right: "leader=2", wrong: []string{"leader=1", "leader=4"}},
		{rule: ruleElectsAtOnce, old: "elr=34 last=2", right: "leader=3", wrong: []string{"leader=2", "leader=4"}, unclean: true},
		{rule: ruleUncleanAtOnce, old: "elr=4 lost=1", right: "leader=2", wrong: []string{"leader=1", "leader=1 lost="}, unclean: true},
		{rule: ruleNewDisk, old: "last=1 lost=1", apache: "leader=1 lost=", wrong: []string{"leader=2"}, onNewDisk: true},
		{rule: ruleNewDisk, old: "elr=12 lost=1", apache: "leader=1 lost=", right: "leader=2", wrong: []string{"", "leader=3"}, onNewDisk: true},
	} {
		for _, result := range append(c.wrong, c.right) {
			d := scene{old: offline + "replicas=1234 " + c.old, apache: c.apache, yakt: result}.decision()
			d.Settings.UncleanElection = c.unclean
			got := CompareLeaders(Election{
				Settings: d.Settings, Place: firstPartition, Offline: partitionAt(d.Before, firstPartition), OnNewDisk: c.onNewDisk,
				Apache: After(d.Before, d.Apache.Records), YAKt: After(d.Before, d.YAKt.Records),
			})
			if len(got) != 1 || slices.Contains(got[0].Rules, c.rule) != (result == c.right) || isUnexplained(got[0]) == (result == c.right) {
				t.Errorf("%+v with %q: got %+v", c, result, got)
			}
		}
	}
}

func TestOnlyBlanksOfThrottlesMayDiffer(t *testing.T) {
	const throttle = "leader.replication.throttled.replicas"
	for _, c := range []struct {
		key, apache, yakt string
		explained         bool
	}{
		{throttle, "0:1, 1:2", "0:1,1:2", true},
		{throttle, "0:1, 1:2", "0:1", false},
		{"cleanup.policy", "compact, delete", "compact,delete", false},
	} {
		d := scene{}.decision()
		d.Apache.Records = []records.Record{&records.Config{ResourceType: image.ConfigTopic, ResourceName: "t", Name: c.key, Value: &c.apache}}
		d.YAKt.Records = []records.Record{&records.Config{ResourceType: image.ConfigTopic, ResourceName: "t", Name: c.key, Value: &c.yakt}}
		if got := Compare(d); len(got) != 1 || isUnexplained(got[0]) == c.explained {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestEachKindOfStateIsComparedAndNoSecretShown(t *testing.T) {
	for _, r := range []records.Record{
		&records.BrokerRegistrationChange{BrokerID: 1, BrokerEpoch: 1, Fenced: 1},
		&records.UnregisterBroker{BrokerID: 1, BrokerEpoch: 1},
		&records.RemoveTopic{TopicID: topicID},
		&records.ClearELR{},
		&records.Config{ResourceType: image.ConfigBroker, Name: "ssl.key.password", Value: new("123")},
		&records.UserScramCredential{Name: "alice", Mechanism: image.ScramSHA256, StoredKey: []byte{123}},
		&records.ClientQuota{Entity: []records.QuotaEntity{{Type: image.QuotaUser}}, Key: "producer_byte_rate", Value: 1},
		&records.AccessControlEntry{ID: records.UUID{1}, ResourceType: 2, ResourceName: "t", PatternType: image.ACLLiteral},
		&records.FeatureLevel{Name: records.FeatureShareVersion, Level: 1},
		&records.ProducerIDs{BrokerID: 1, NextProducerID: 1000},
	} {
		d := scene{old: "elr=2"}.decision()
		d.Apache.Records = []records.Record{r}
		d.YAKt.Records = nil
		if got := Compare(d); len(got) != 1 || !isUnexplained(got[0]) || strings.Contains(got[0].String(), "123") {
			t.Errorf("only Apache writes %T: got %v", r, got)
		}

		d.YAKt.Records = d.Apache.Records
		if got := Compare(d); len(got) > 0 {
			t.Errorf("both write %T: got %v", r, got)
		}
	}
}

func TestEachRuleHasAnExampleAndARowInTheManual(t *testing.T) {
	var names []string
	for _, rule := range requestRules {
		names = append(names, rule.name)
	}
	for _, rule := range partitionRules {
		names = append(names, rule.name)
	}
	for _, name := range names {
		if !slices.ContainsFunc(examples, func(e example) bool { return e.rule == name }) {
			t.Errorf("the rule %q has no example", name)
		}
	}

	page, err := os.ReadFile("../../../../docs/reference/coverage.md")
	must(t, err)
	for _, name := range append(names, ruleSpelling, ruleELROn, ruleAutomaticMinISR, ruleElectsAtOnce, ruleUncleanAtOnce) {
		if !strings.Contains(string(page), "\n| "+name+" |") {
			t.Errorf("docs/reference/coverage.md has no row %q", name)
		}
	}
}
