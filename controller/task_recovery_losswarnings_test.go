package controller

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// warnsOnce runs a test, after which exactly one line of the log speaks of lost records.
func warnsOnce(t *testing.T, test func(*site), want ...string) {
	t.Helper()
	var log strings.Builder
	inSite(t, func(cfg *Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) }, test)
	var found []string
	for line := range strings.Lines(log.String()) {
		if strings.Contains(line, "may be lost") {
			found = append(found, line)
		}
	}
	for _, text := range append(want, "level=WARN", "count=41", "orders-0 ", "orders-9]") {
		if len(found) != 1 || !strings.Contains(found[0], text) {
			t.Fatalf("want one warning with %q in:\n%s", text, log.String())
		}
	}
}

func TestUncleanElectionIsOneWarning(t *testing.T) {
	warnsOnce(t, func(s *site) {
		registerManually(s.t, s.c, 11, 9092)
		registerManually(s.t, s.c, 12, 9093)
		createOn(s.t, s.c, "orders", 11, 12)
		setFenced(s.t, s.c, 11, true) // a clean election
		setFenced(s.t, s.c, 12, true)
		setFenced(s.t, s.c, 11, false)
		handle[*kmsg.ElectLeadersResponse](s.t, s.c, &kmsg.ElectLeadersRequest{Version: 2, ElectionType: 1})
		s.wantLeader(11)
	}, "unclean election", "cause=out-of-sync", "operation=ElectLeaders")
}

func TestSoleReplicaAfterAnUncleanShutdownIsAWarning(t *testing.T) {
	for elr, want := range map[int16]string{1: "cause=last-known-leader", 0: "last in-sync replica"} {
		warnsOnce(t, func(s *site) {
			handle[*kmsg.UpdateFeaturesResponse](s.t, s.c, &kmsg.UpdateFeaturesRequest{
				Version: 1, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{
					{Feature: "eligible.leader.replicas.version", MaxVersionLevel: elr, UpgradeType: 2},
				},
			})
			b := s.startBroker(11, "")
			createOn(s.t, s.c, "orders", 11)
			for _, clean := range []bool{true, false} {
				b.crash()
				s.pass(2 * testSession)
				next := s.newBroker(11, "")
				if next.registration.PreviousBrokerEpoch = -1; clean {
					next.registration.PreviousBrokerEpoch = b.epoch
				}
				next.start()
				b = next
				s.wantLeader(11)
			}
		}, want)
	}
}
