package report

import (
	"slices"
	"testing"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
)

func TestStopRisksCountThePartitionsThatWouldSuffer(t *testing.T) {
	minISR := func(kind int8, name, value string) records.Record {
		return &records.Config{ResourceType: kind, ResourceName: name, Name: configs.MinISR, Value: &value}
	}
	cluster := func(value string) []records.Record { return []records.Record{minISR(image.ConfigBroker, "", value)} }
	broker := func(id int32, fenced, stopping bool) records.Record {
		return &records.RegisterBroker{
			BrokerID: id, IncarnationID: records.UUID{1}, Fenced: fenced, InControlledShutdown: stopping,
		}
	}
	all := []int32{1, 2, 3}
	for name, test := range map[string]struct {
		replicas, isr, elr []int32
		more               []records.Record
		gone               map[int32]bool
		want               string // for brokers 1 to 3: offline, below, unknown, or a dash
	}{
		"spare replicas":     {all, all, nil, cluster("2"), nil, "---"},
		"one replica":        {all[:1], all[:1], nil, cluster("2"), nil, "o--"},
		"last in sync":       {all, all[:1], nil, cluster("1"), nil, "o--"},
		"at the minimum":     {all, all[:2], nil, cluster("2"), nil, "bb-"},
		"below the minimum":  {all, all[:2], nil, cluster("3"), nil, "bbb"},
		"the topic's own":    {all, all, nil, append(cluster("1"), minISR(image.ConfigTopic, "t", "3")), nil, "bbb"},
		"the topic's lower":  {all, all, nil, append(cluster("3"), minISR(image.ConfigTopic, "t", "1")), nil, "---"},
		"a broker's own":     {all, all, nil, append(cluster("1"), minISR(image.ConfigBroker, "2", "3")), nil, "bbb"},
		"only in files":      {all, all[:2], nil, nil, nil, "uuu"},
		"dead but in sync":   {all, all, nil, cluster("2"), map[int32]bool{3: true}, "bb-"},
		"another is leaving": {all, all, nil, append(cluster("2"), broker(3, false, true)), nil, "bb-"},
		"offline, eligible":  {all, nil, all[1:2], append(cluster("2"), broker(2, true, false)), nil, "ooo"},
	} {
		leader := int32(-1)
		if len(test.isr) > 0 {
			leader = test.isr[0]
		}
		edit := new(image.Image).Edit()
		for offset, r := range slices.Concat([]records.Record{
			broker(1, false, false), broker(2, false, false), broker(3, false, false),
			&records.Topic{Name: "t", TopicID: records.UUID{7}},
			&records.Partition{
				TopicID: records.UUID{7}, Replicas: test.replicas, ISR: test.isr, Leader: leader,
				EligibleLeaderReplicas: test.elr,
			},
		}, test.more) {
			edit.Replay(r, int64(offset))
		}
		got := ""
		for _, r := range (BrokerFaults{Gone: test.gone}).StopRisks(edit.Image()) {
			got += map[[3]int]string{{}: "-", {1, 0, 0}: "o", {0, 1, 0}: "b", {0, 0, 1}: "u"}[[3]int{
				r.Offline, r.BelowMinISR, r.Unknown,
			}]
		}
		if got != test.want {
			t.Errorf("%s: %s, want %s", name, got, test.want)
		}
	}
}

// Brokers 1 and 257 share a place in a cache, and broker 0 has the id of an empty place. Broker 9 is not registered.
func TestMarginCountsEachBrokerAsItself(t *testing.T) {
	one := "1"
	edit := new(image.Image).Edit()
	for offset, r := range []records.Record{
		&records.RegisterBroker{BrokerID: 0}, &records.RegisterBroker{BrokerID: 1}, &records.RegisterBroker{BrokerID: 257, Fenced: true},
		&records.Config{ResourceType: image.ConfigBroker, ResourceName: "0", Name: configs.MinISR, Value: &one},
		&records.Config{ResourceType: image.ConfigBroker, ResourceName: "1", Name: configs.MinISR, Value: &one},
		&records.Config{ResourceType: image.ConfigBroker, ResourceName: "257", Name: configs.MinISR, Value: &one},
		&records.Topic{Name: "t", TopicID: records.UUID{7}},
		&records.Partition{TopicID: records.UUID{7}, Replicas: []int32{0, 1, 257, 9}, ISR: []int32{0, 1, 257}},
	} {
		edit.Replay(r, int64(offset))
	}
	topic, p := image.PartitionKey{Topic: records.UUID{7}}.Lookup(edit.View())
	margin := BrokerFaults{}.Margins(edit.View())(topic, p)
	if !slices.Equal(margin.Serving, []int32{0, 1}) || margin.Needed != 1 || !margin.Known {
		t.Errorf("the margin is %+v", margin)
	}
	if harm := (Margin{Needed: 2}).Harm(p, 5); harm != Harmless {
		t.Errorf("a broker without a replica does the harm %v", harm)
	}
}
