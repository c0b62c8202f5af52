package client

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestOnlyTheFileAndTheDefaultOfABrokerCount(t *testing.T) {
	type synonym = kmsg.DescribeConfigsResponseResourceConfigConfigSynonym
	dynamic := synonym{Value: new("3"), Source: kmsg.ConfigSourceDynamicDefaultBrokerConfig}
	file := synonym{Value: new("2"), Source: kmsg.ConfigSourceStaticBrokerConfig}
	byDefault := synonym{Value: new("1"), Source: kmsg.ConfigSourceDefaultConfig}

	for want, synonyms := range map[string][]synonym{"2": {dynamic, file, byDefault}, "1": {dynamic, byDefault}, "": {dynamic}} {
		entry := kmsg.DescribeConfigsResponseResourceConfig{Value: dynamic.Value, Source: dynamic.Source, ConfigSynonyms: synonyms}
		if got := staticValue(entry); got != want {
			t.Errorf("of %d values, %q counts instead of %q", len(synonyms), got, want)
		}
	}
}
