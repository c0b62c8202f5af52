package health

import (
	"fmt"
	"regexp"
	"testing"

	"yakt/records"
)

// listener returns a listener that gets its port from registration.
func listener(name, host string, protocol int16) records.Endpoint {
	return records.Endpoint{Name: name, Host: host, SecurityProtocol: protocol}
}

// registration returns the record of an unfenced broker that supports all features, and has ports of its own.
func registration(id int32, listeners ...records.Endpoint) *records.RegisterBroker {
	r := &records.RegisterBroker{
		BrokerID: id, IncarnationID: records.UUID{1, byte(id)}, LogDirs: dirsOf(id), Features: records.SupportedFeatures(),
	}
	for i, l := range listeners {
		l.Port = uint16(1000*i) + uint16(id)
		r.EndPoints = append(r.EndPoints, l)
	}
	return r
}

func (w *world) createTopic(name string) {
	w.replay(&records.Topic{Name: name, TopicID: records.UUID{8}})
}

func (w *world) cordon(id int32, dirs []records.UUID) {
	w.replay(&records.BrokerRegistrationChange{BrokerID: id, CordonedLogDirs: dirs})
}

func TestStatusNotesWhatClientsWillTripOver(t *testing.T) {
	inside := listener("INSIDE", "kafka.example", 0)
	outside := listener("OUTSIDE", "kafka.example", 3)
	admin := listener("ADMIN", "localhost", 0) // All brokers have this one on the local host, on purpose.

	for _, test := range []struct {
		fault   func(*world)
		verdict Severity
		codes   string
		// pattern is a regular expression for the values in the report, in their order.
		pattern string
	}{
		{func(*world) {}, OK, "", "MetadataVersion:4.4-IV2"},
		{
			func(w *world) { w.replay(registration(102, inside, admin)) },
			OK, "LISTENERS_DIFFER", `Name:102 Detail:[^}]*OUTSIDE\D+101\D+103\D+104\D+105`,
		},
		{
			func(w *world) { w.replay(registration(102, inside, admin)); w.fence(true, 102) },
			Warning, "BROKER_FENCED", "Broker 102",
		},
		{
			func(w *world) { w.replay(registration(101, inside, admin, listener("OUTSIDE", "kafka.example", 1))) },
			OK, "LISTENERS_DIFFER", `Name:101 Detail:[^}]*OUTSIDE\D+ SSL\D+102\D+103`,
		},
		{
			func(w *world) { w.replay(registration(103, inside, admin, listener("OUTSIDE", "::1", 3))) },
			OK, "BROKER_ADDRESS_LOCAL", `Name:103 Detail:[^}]*OUTSIDE\D+::1`,
		},
		{
			func(w *world) {
				w.fence(true, 105)
				successor := registration(105, inside, admin, outside)
				successor.BrokerID = 106
				w.replay(successor)
				w.seen("serving", 106)
			},
			Warning, "BROKER_FENCED BROKER_ADDRESS_REUSED", "Name:105 Detail:broker 106 ",
		},
		{func(w *world) { w.cordon(104, dirsOf(104)[:1]) }, OK, "", "healthy"},
		{func(w *world) { w.cordon(104, dirsOf(104)) }, OK, "BROKERS_CORDONED", "Kind:broker Name:104"},
		{
			func(w *world) {
				for id := int32(101); id <= 105; id++ {
					w.cordon(id, dirsOf(id))
				}
			},
			OK, "BROKERS_CORDONED", "No topic can be created",
		},
		{
			func(w *world) { w.replay(&records.FeatureLevel{Name: records.FeatureGroupVersion}) },
			OK, "FEATURES_BEHIND", "`yakt features set group.version=1`",
		},
		{
			func(w *world) {
				w.replay(&records.FeatureLevel{Name: records.FeatureGroupVersion})
				older := registration(101, inside, admin, outside)
				older.Features = nil
				w.replay(older)
			},
			OK, "", "healthy",
		},
	} {
		w := newWorld(true)
		for _, feature := range records.FeatureDefaults(records.LatestMetadataVersion) {
			w.replay(feature)
		}
		for id := int32(101); id <= 105; id++ {
			w.replay(registration(id, inside, admin, outside))
		}

		test.fault(w)
		r := w.Status(w.img)
		text := fmt.Sprintf("%+v", r)
		if r.Verdict != test.verdict || codes(r.Checks) != test.codes || !regexp.MustCompile(test.pattern).MatchString(text) {
			t.Errorf("%s, want %s [%s] %q", text, test.verdict, test.codes, test.pattern)
		}
	}
}
