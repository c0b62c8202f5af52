package oracle

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
)

func TestValuesThatYAKtSetsAreExplained(t *testing.T) {
	ofBroker := func(resource, key, value string) records.Record {
		return &records.Config{ResourceType: image.ConfigBroker, ResourceName: resource, Name: key, Value: &value}
	}
	var twoAtEachBroker []records.Record
	for _, id := range []string{"1", "2", "3", "4", "5"} {
		twoAtEachBroker = append(twoAtEachBroker, ofBroker(id, configs.MinISR, "2"))
	}
	storesTwo := []records.Record{ofBroker("", configs.MinISR, "2")}
	automatic := []records.Record{ofBroker(image.OwnResource, automaticKey, "2")}
	holds := []records.Record{
		&records.Config{ResourceType: image.ConfigTopic, ResourceName: "t", Name: configs.MinISR, Value: new("1")},
		ofBroker(image.OwnResource, heldPrefix+topicID.String(), "1"),
	}
	endsClaim := []records.Record{&records.Config{ResourceType: image.ConfigBroker, ResourceName: image.OwnResource, Name: automaticKey}}
	factorKey := autoFactorPrefix + topicID.String()
	grows := []records.Record{ofBroker(image.OwnResource, factorKey, "1 0")}
	endsGrowth := []records.Record{&records.Config{ResourceType: image.ConfigBroker, ResourceName: image.OwnResource, Name: factorKey}}

	for name, test := range map[string]struct {
		request      kmsg.Request
		before, yakt []records.Record
		rule         string
	}{
		"ELR with the brokers' value":      {new(kmsg.UpdateFeaturesRequest), twoAtEachBroker, storesTwo, ruleELROn},
		"ELR with that of only some":       {new(kmsg.UpdateFeaturesRequest), twoAtEachBroker[1:], storesTwo, ""},
		"that value by another request":    {elect, twoAtEachBroker, storesTwo, ""},
		"a hold":                           {moveTo(2), automatic, holds, ruleAutomaticMinISR},
		"a hold under a chosen value":      {moveTo(2), nil, holds, ""},
		"a hold that YAKt would never end": {moveTo(2), automatic, holds[:1], ""},
		"a choice":                         {setConfig("", configs.MinISR, "2"), automatic, endsClaim, ruleAutomaticMinISR},
		"the end of growth":                {moveTo(2), grows, endsGrowth, ruleAutomaticFactor},
		"that end without an assignment":   {elect, grows, endsGrowth, ""},
	} {
		d := scene{request: test.request}.decision()
		d.Before = After(d.Before, test.before)
		d.Apache.Records, d.YAKt.Records = nil, test.yakt

		got := Compare(d)
		isWrong := func(d Difference) bool { return strings.Join(d.Rules, ",") != test.rule }
		if len(got) != len(test.yakt) || slices.ContainsFunc(got, isWrong) {
			t.Errorf("%s: got %+v, want the rule %q for each record", name, got, test.rule)
		}
	}
}
