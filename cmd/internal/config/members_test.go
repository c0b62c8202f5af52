package config_test

import (
	"testing"

	"yakt/cmd/internal/cmdtest"
)

func TestStaticVotersCountsAListOfOne(t *testing.T) {
	const node = "node.id=1\nlisteners=CONTROLLER://127.0.0.1:9093\n"
	for list, want := range map[string]int{
		"controller.quorum.voters=1@127.0.0.1:9093":                  1,
		"controller.quorum.voters=1@127.0.0.1:9093,2@127.0.0.1:9094": 2,
		"controller.quorum.bootstrap.servers=127.0.0.1:9094":         0,
	} {
		settings := cmdtest.Settings(t, node+list)
		if got := settings.StaticVoters(); got != want {
			t.Errorf("%s: got %d, want %d", list, got, want)
		}
	}
}
