package config_test

import (
	"maps"
	"slices"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
)

func TestDynamicConfigsAreAppliedOrNamed(t *testing.T) {
	d := config.DynamicOf(cmdtest.ImageWithConfigs(
		" max.connections 100", "1 max.connections 50", " max.connections.per.ip many", " num.io.threads 16",
		" log.retention.ms 5", " listener.name.external.max.connections 9",
		" listener.name.controller.max.connections 9",
		"1 "+cmdtest.DynamicStore+" new.p12", "1 listener.name.controller.ssl.keystore.type PKCS12", "2 log.cleaner.threads 2",
	), 1, []string{"CONTROLLER"}, map[string]string{"ssl.keystore.location": "old.p12", "ssl.keystore.type": "PKCS12"})
	if want := map[string]string{"max.connections": "50"}; !maps.Equal(d.Applied, want) {
		t.Errorf("applied: %v", d.Applied)
	}
	want := []string{
		"listener.name.controller.max.connections", cmdtest.DynamicStore, "max.connections.per.ip", "num.io.threads",
	}
	if got := slices.Sorted(maps.Keys(d.Ignored)); !slices.Equal(got, want) {
		t.Errorf("ignored: %v", got)
	}
}
