package config_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
)

// TestAddressSurvivesAFailedLookup has a name that resolves only for the first start, because a new node
// needs no lookup to take its entry.
func TestAddressSurvivesAFailedLookup(t *testing.T) {
	const file = "listeners=CONTROLLER://:9093\nadvertised.listeners=CONTROLLER://k1.full.invalid:9093\n" +
		"controller.quorum.voters=1@k1.invalid:9093,2@10.0.0.2:9093"
	dir := t.TempDir()
	first := cmdtest.Settings(t, file, "-d", dir)
	if err := os.WriteFile(filepath.Join(dir, "meta.properties"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := first.RememberAddress(); err != nil {
		t.Fatal(err)
	}

	for _, test := range []struct{ change, from, to, want string }{
		{"none", "", "", "k1.invalid:9093"},
		{"another voter has moved", "10.0.0.2", "10.0.0.3", "k1.invalid:9093"},
		{"this node has moved", "k1.full", "moved", "moved.invalid:9093"},
	} {
		s := cmdtest.Settings(t, strings.Replace(file, test.from, test.to, 1), "-d", dir)
		if s.Advertise != test.want {
			t.Errorf("change %q: it advertises %s, want %s", test.change, s.Advertise, test.want)
		}
	}
}
