package node

import (
	"testing"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

func TestBrokersFileCountsUntilTheDefaultRises(t *testing.T) {
	brokers := map[int32]report.BrokerMinISR{101: {Static: 2}}
	for stored, want := range map[string]string{"1": "2", "2": "", "3": ""} {
		edit := new(image.Image).Edit()
		edit.Replay(&records.Config{ResourceType: image.ConfigBroker, Name: "min.insync.replicas", Value: &stored}, 0)
		if got := brokerOverrides(edit.Image(), brokers); got[101].Given != want {
			t.Errorf("with a default of %s: want %q, got %v", stored, want, got)
		}
	}
}
