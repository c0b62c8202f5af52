package guarantee

import (
	"fmt"
	"strings"
	"testing"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/report"
	_ "yakt/integration/harness/testenv"
	"yakt/records"
)

// world begins as a production cluster: the controllers 1 and 2, the brokers 101 to 104, and the topic t on the first three.
type world struct {
	img *image.Image
	Facts
}

var topicID = records.UUID{7}

func newWorld() *world {
	w := &world{img: new(image.Image), Facts: Facts{
		ActiveID:   1,
		Settings:   map[int32]Settings{1: {}, 2: {}},
		MinISRs:    map[int32]report.BrokerMinISR{},
		Recoveries: new(report.Recoveries),
		LogAccess:  map[int32]map[int32]report.LogAccess{1: {}},
	}}
	w.replay(&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: int16(records.LatestMetadataVersion)},
		&records.FeatureLevel{Name: records.FeatureELRVersion, Level: 1}, &records.Topic{Name: "t", TopicID: topicID})
	for id := int32(101); id <= 104; id++ {
		w.replay(&records.RegisterBroker{BrokerID: id, IncarnationID: records.UUID{1}})
		w.MinISRs[id] = report.BrokerMinISR{Applied: 2, Static: 1}
		w.LogAccess[1][id] = report.LogAccess{Open: report.Allowed}
	}
	w.set("", configs.MinISR, "2")
	w.add(records.Partition{Replicas: []int32{101, 102, 103}})
	return w
}

func (w *world) replay(all ...records.Record) {
	e := w.img.Edit()
	for i, r := range all {
		e.Replay(r, w.img.EndOffset()+int64(i))
	}
	w.img = e.Image()
}

// set sets a config of the topic t, of a node, or of all brokers.
func (w *world) set(resource, key, value string) {
	kind := image.ConfigBroker
	if resource == "t" {
		kind = image.ConfigTopic
	}
	w.replay(&records.Config{ResourceType: kind, ResourceName: resource, Name: key, Value: &value})
}

func (w *world) topic() *image.Topic {
	t, _ := w.img.Topic(topicID)
	return t
}

func (w *world) add(p records.Partition) {
	p.TopicID, p.PartitionID = topicID, int32(w.topic().NumPartitions())
	p.ISR, p.Leader = p.Replicas[:1], p.Replicas[0]
	w.replay(&p)
}

// verdict returns words such as "outside elr min-isr".
func (w *world) verdict(seesCluster bool) string {
	report := NewJudge(w.img, w.Facts).Report(w.topic(), seesCluster)
	words := []string{string(report.Status)}
	for _, reason := range report.Reasons {
		words = append(words, reason.Condition)
	}
	return strings.Join(words, " ")
}

func TestEachConditionDecidesTheVerdict(t *testing.T) {
	type ids = []int32
	unclean := Settings{UncleanElection: true}
	tooLow := report.BrokerMinISR{Applied: 1, TooLow: true}
	unaskable := func(w *world, id int32) { w.LogAccess[1][id] = report.LogAccess{Error: "refused"} }

	for name, test := range map[string]struct {
		change func(*world)
		want   string
	}{
		"production": {func(*world) {}, "covered"},
		"no facts":   {func(w *world) { w.Facts = Facts{} }, "unknown clean-elections min-isr-applied broker-queries unclean-recovery"},
		"ELR off":    {func(w *world) { w.replay(&records.FeatureLevel{Name: records.FeatureELRVersion}) }, "outside elr"},
		"ELR off, 1 in the files": {func(w *world) {
			w.replay(&records.FeatureLevel{Name: records.FeatureELRVersion})
			w.replay(&records.Config{ResourceType: image.ConfigBroker, Name: configs.MinISR})
		}, "outside elr min-isr"},
		"no stored default": {func(w *world) { w.replay(&records.Config{ResourceType: image.ConfigBroker, Name: configs.MinISR}) },
			"unknown min-isr"},

		"default of 1":       {func(w *world) { w.set("", configs.MinISR, "1") }, "outside min-isr"},
		"own 1":              {func(w *world) { w.set("t", configs.MinISR, " 1") }, "outside min-isr"},
		"own 2 over default": {func(w *world) { w.set("", configs.MinISR, "1"); w.set("t", configs.MinISR, "2") }, "covered"},
		"own 3":              {func(w *world) { w.set("t", configs.MinISR, "3") }, "covered"},
		"own 4":              {func(w *world) { w.set("t", configs.MinISR, "4") }, "outside replicas"},

		"two replicas": {func(w *world) { w.add(records.Partition{Replicas: ids{101, 102}}) }, "covered"},
		"one replica":  {func(w *world) { w.add(records.Partition{Replicas: ids{101}}) }, "outside replicas"},
		"one replica, own 1": {func(w *world) { w.add(records.Partition{Replicas: ids{101}}); w.set("t", configs.MinISR, "1") },
			"outside min-isr replicas"},
		"growing":   {func(w *world) { w.add(records.Partition{Replicas: ids{101, 102}, AddingReplicas: ids{102}}) }, "outside replicas"},
		"shrinking": {func(w *world) { w.add(records.Partition{Replicas: ids{101, 102}, RemovingReplicas: ids{101}}) }, "outside replicas"},

		"unclean topic":         {func(w *world) { w.set("t", UncleanKey, "TRUE") }, "outside clean-elections"},
		"unclean default":       {func(w *world) { w.set("", UncleanKey, "true") }, "outside clean-elections"},
		"clean topic":           {func(w *world) { w.set("", UncleanKey, "true"); w.set("t", UncleanKey, "false") }, "covered"},
		"unclean active":        {func(w *world) { w.Settings[1] = unclean }, "outside clean-elections"},
		"unclean standby":       {func(w *world) { w.Settings[2] = unclean }, "outside clean-elections"},
		"overridden file":       {func(w *world) { w.Settings[1] = unclean; w.set("", UncleanKey, "false") }, "covered"},
		"overridden for itself": {func(w *world) { w.Settings[1] = unclean; w.set("1", UncleanKey, "false") }, "covered"},
		"unclean controller": {func(w *world) { w.set("", UncleanKey, "false"); w.set("2", UncleanKey, "true") },
			"outside clean-elections"},
		"unclean broker":         {func(w *world) { w.set("101", UncleanKey, "true") }, "covered"},
		"older active":           {func(w *world) { delete(w.Settings, 1) }, "unknown clean-elections"},
		"older active, stored":   {func(w *world) { delete(w.Settings, 1); w.set("", UncleanKey, "false") }, "covered"},
		"silent standby":         {func(w *world) { delete(w.Settings, 2) }, "covered"},
		"recovery off":           {func(w *world) { w.RecoveryOff, w.Recoveries = true, nil }, "outside unclean-recovery"},
		"recovery off on a peer": {func(w *world) { w.Settings[2] = Settings{RecoveryOff: true} }, "outside unclean-recovery"},
		"limited wait":           {func(w *world) { w.Recoveries.Limited = true }, "outside unlimited-wait"},
		"limited on a peer":      {func(w *world) { w.Settings[2] = Settings{WaitLimited: true} }, "outside unlimited-wait"},

		"unaskable":           {func(w *world) { unaskable(w, 103) }, "outside broker-queries"},
		"unaskable elsewhere": {func(w *world) { unaskable(w, 104) }, "covered"},
		"same lowest byte": {func(w *world) {
			w.replay(&records.RegisterBroker{BrokerID: 101 + 256})
			w.add(records.Partition{Replicas: ids{101, 101 + 256}})
		}, "outside broker-queries"},
		"not yet asked": {func(w *world) { delete(w.LogAccess[1], 102) }, "unknown broker-queries"},
		"one dummy":     {func(w *world) { w.replay(&records.RegisterBroker{BrokerID: 102}) }, "outside broker-queries"},
		"only dummies": {func(w *world) {
			for id := int32(101); id <= 104; id++ {
				w.replay(&records.RegisterBroker{BrokerID: id})
			}
		}, "covered"},

		"not applied":            {func(w *world) { w.MinISRs[102] = tooLow }, "outside min-isr-applied"},
		"not applied, own value": {func(w *world) { w.MinISRs[102] = tooLow; w.set("t", configs.MinISR, "2") }, "covered"},
		"not yet applied":        {func(w *world) { w.MinISRs[102] = report.BrokerMinISR{Applied: 1} }, "unknown min-isr-applied"},
		"unreadable": {func(w *world) { w.MinISRs[102] = report.BrokerMinISR{Applied: 2, Unreadable: "x"} },
			"unknown min-isr-applied"},
		"fenced and unread": {func(w *world) {
			w.replay(&records.RegisterBroker{BrokerID: 102, IncarnationID: records.UUID{2}, Fenced: true})
			delete(w.MinISRs, 102)
		}, "covered"},
	} {
		w := newWorld()
		test.change(w)
		if got := w.verdict(true); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestRestrictedCallerCannotTellTheClustersFaultsApart(t *testing.T) {
	for i, change := range []func(*world){
		func(w *world) { w.RecoveryOff = true },
		func(w *world) { w.Recoveries.Limited = true },
		func(w *world) { w.LogAccess[1][101] = report.LogAccess{Error: "refused"} },
		func(w *world) { w.MinISRs[101] = report.BrokerMinISR{TooLow: true} },
	} {
		w := newWorld()
		change(w)
		if got := w.verdict(false); got != "outside cluster" {
			t.Errorf("fault %d: got %q", i, got)
		}
	}

	w := newWorld()
	delete(w.LogAccess[1], 101)
	if got := w.verdict(false); got != "unknown cluster" {
		t.Errorf("a doubt: got %q", got)
	}
}

func TestWarningCountsTheTopicsThatItCannotName(t *testing.T) {
	var d Departures
	for i := range maxNamed + 5 {
		d.Compare(fmt.Sprint("t", i), Verdict{}, Verdict{Lacks: MinISR})
	}
	found := d.Risks()
	if len(found) != 1 || !strings.Contains(found[0].Message, "25 topics (t0, ") || !strings.Contains(found[0].Message, "t19 and 5 more)") {
		t.Errorf("got %v", found)
	}
}
