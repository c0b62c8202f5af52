package health

import (
	"fmt"
	"strings"
	"testing"

	"yakt/controller/report"
	"yakt/records"
)

func TestDisagreeingSettingsAreNamedAndBlockNoRestart(t *testing.T) {
	w := newWorld(true)
	active, standby := w.Members[0].Node, w.Members[1].Node // The third runs an earlier release.
	active.Settings = map[string]string{"super.users": "User:root", "num.partitions": "1", "only.here": "1"}
	standby.Settings = map[string]string{"super.users": "", "num.partitions": "1"}
	override := Override{Setting: "min.insync.replicas", Given: "33", Stored: "2"}
	active.Overridden = []Override{override}
	standby.Overridden = []Override{override}
	active.BrokerOverrides = map[int32]Override{101: override}
	active.BrokersWithoutACL = map[int32]string{101: "User:ANONYMOUS"}
	active.UnplacedTopics = []RefusedTopic{{Topic: "orders", Time: now, Offset: 100}, {Topic: "t", Time: now, Offset: 100}}

	report := w.Status(w.img)
	const want = "TOPIC_NEEDS_BROKERS SETTINGS_DIFFER SETTING_OVERRIDDEN BROKERS_WITHOUT_ACL"
	if codes(report.Checks) != want || report.Verdict != OK || w.CanStop(w.img, 1).Answer != Yes {
		t.Fatalf("want only the notes %s, got %+v", want, report)
	}

	seesNothing := Sight{Topic: func(string) bool { return false }}
	all := fmt.Sprint(report.Checks)
	restricted := fmt.Sprint(Status(w.img, w.Facts, seesNothing).Checks)
	for _, text := range []string{"super.users", "min.insync.replicas", "1 topic"} {
		if !strings.Contains(restricted, text) {
			t.Errorf("%q is missing in %s", text, restricted)
		}
	}
	for _, text := range []string{"User:root on controller 1; not set on", "33 on controllers 1 and 2", "33 on broker 101", "orders"} {
		if !strings.Contains(all, text) || strings.Contains(restricted, text) {
			t.Errorf("%q must only be in the first of\n%s\n%s", text, all, restricted)
		}
	}
}

func TestOnlyEqualRevisionsOfASettingAreCompared(t *testing.T) {
	w := newWorld(true)
	w.Members[0].Node.Settings = map[string]string{"a.key": "600000"}
	w.Members[1].Node.Settings = map[string]string{"a.key (revision 1)": "no limit"}
	if checks := w.Status(w.img).Checks; len(checks) > 0 {
		t.Errorf("want no check during an upgrade, got %+v", checks)
	}

	w.Members[0].Node.Settings = map[string]string{"a.key (revision 1)": "600000"}
	checks := w.Status(w.img).Checks
	if codes(checks) != "SETTINGS_DIFFER" || checks[0].Objects[0].Name != "a.key" {
		t.Errorf("want SETTINGS_DIFFER for a.key, got %+v", checks)
	}
}

func TestBrokerThatOnlyFetchesLeadsToTheAdvertisedAddress(t *testing.T) {
	const controller, serving, fenced, unregistered = 3, 101, 102, 200
	for id, wanted := range map[int32]bool{controller: false, serving: false, fenced: true, unregistered: true} {
		w := newWorld(true)
		w.fence(true, fenced)
		w.Members[0].Node.OnlyFetching = []Fetcher{{ID: id, Host: "192.0.2.2", AdvertisedHost: "localhost", AdvertisedPort: 9093}}

		checks := w.Status(w.img).Checks
		if strings.Contains(fmt.Sprint(checks), "localhost:9093, which no other machine can reach") != wanted {
			t.Errorf("node %d: want the address: %t, got %v", id, wanted, checks)
		}
	}
}

func TestShutdownAcrossAFailoverBlamesNoAddress(t *testing.T) {
	w := newWorld(true)
	w.replay(&records.BrokerRegistrationChange{BrokerID: 101, InControlledShutdown: 1})
	w.Members[0].Node.OnlyFetching = []Fetcher{{ID: 101, Host: "192.0.2.2", AdvertisedHost: "192.0.2.1"}}
	if got := codes(w.Status(w.img).Checks); got != "BROKER_STOPPING" {
		t.Errorf("want only BROKER_STOPPING, got %s", got)
	}
}

func TestAddressStaysSuspectWhileAllBrokersOnlyFetch(t *testing.T) {
	w := newWorld(true)
	w.fence(true, 101, 102, 103, 104, 105)
	w.Members[0].Node.Brokers[101] = report.BrokerStatus{Condition: report.Fenced, Fetching: true}
	w.Members[0].Node.OnlyFetching = []Fetcher{{ID: 101, Host: "192.0.2.2", AdvertisedHost: "192.0.2.1"}}
	if got := codes(w.Status(w.img).Checks); !strings.Contains(got, "BROKER_ONLY_FETCHES") {
		t.Errorf("want BROKER_ONLY_FETCHES, got %s", got)
	}
}
