package plan

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/image"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// manually runs all steps of a manual operation and returns their number.
func (s *story) manually(f func(*View) (ManualResponse, Result)) (steps int) {
	s.tb.Helper()
	for f != nil {
		if steps == 10 {
			s.tb.Fatal("the operation does not end after 10 steps")
		}
		var resp ManualResponse
		s.do(func(v *View) (r Result) {
			resp, r = f(v)
			return r
		})
		if resp.Refusal != nil {
			s.tb.Fatal(resp.Refusal)
		}
		f = resp.Rest
		steps++
	}
	return steps
}

// inSyncWith returns the number of partitions with the broker in their ISR.
func (s *story) inSyncWith(broker int32) (n int) {
	s.image.EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) bool {
		if p.InISR(broker) {
			n++
		}
		return true
	})
	return n
}

func TestManualOperationsOnManyPartitionsTakeSteps(t *testing.T) {
	tier.Gate(t)
	const partitions = maxRecords + 500
	yes := true
	newDirs := []records.UUID{dirID("new")}
	change := func(c RegistrationChange) func(*View) (ManualResponse, Result) {
		c.BrokerID = 1
		return c.Plan
	}
	unregister := Unregistration(1).Plan
	register := func(v *View) (ManualResponse, Result) {
		return ManualBroker{BrokerID: 1, Host: "manual", Port: 9092}.Plan(v)
	}
	gone := func(b *image.Broker) bool { return b == nil }
	hasNewDirs := func(b *image.Broker) bool { return len(b.LogDirs) == 1 && b.LogDirs[0] == dirID("new") }

	for name, tc := range map[string]struct {
		level  int16 // metadata.version; 0: the latest
		manual bool  // broker 1 has no process
		do     func(*View) (ManualResponse, Result)
		steps  int
		done   func(*image.Broker) bool
	}{
		"fence": {
			do: change(RegistrationChange{Fenced: &yes}), steps: 2,
			done: func(b *image.Broker) bool { return b.Fenced },
		},
		"shutdown": {
			do: change(RegistrationChange{InControlledShutdown: &yes}), steps: 2,
			done: func(b *image.Broker) bool { return b.InControlledShutdown },
		},
		"directories": {
			manual: true, do: change(RegistrationChange{LogDirs: newDirs}), steps: 2, done: hasNewDirs,
		},
		"everything": {
			manual: true,
			do:     change(RegistrationChange{Fenced: &yes, InControlledShutdown: &yes, LogDirs: newDirs}), steps: 2,
			done: func(b *image.Broker) bool { return b.Fenced && b.InControlledShutdown && hasNewDirs(b) },
		},
		"unregister":                      {do: unregister, steps: 1, done: gone},
		"unregister without transactions": {level: 12, do: unregister, steps: 2, done: gone},
		"register": {
			manual: true, do: register, steps: 2,
			done: func(b *image.Broker) bool { return b.Active() && b.EndPoints[0].Host == "manual" },
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := largeTopic(t, partitions, 2)
			if tc.level > 0 {
				s.write(&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: tc.level})
			}
			if tc.manual {
				b, _ := s.image.Broker(1)
				s.write(&records.RegisterBroker{
					BrokerID: 1, BrokerEpoch: b.Epoch, EndPoints: b.EndPoints, Features: b.Features, LogDirs: b.LogDirs,
				})
			}
			if steps := s.manually(tc.do); steps != tc.steps {
				t.Errorf("the operation took %d steps, want %d", steps, tc.steps)
			}
			if b, _ := s.image.Broker(1); !tc.done(b) {
				t.Errorf("the broker has not changed: %+v", b)
			}
			if s.inSyncWith(1) != 0 || s.ledBy(2) != partitions {
				t.Errorf("broker 1 is in sync with %d partitions, broker 2 leads %d", s.inSyncWith(1), s.ledBy(2))
			}
		})
	}
}

func TestManualBrokerNeedsAHostNameOrAddress(t *testing.T) {
	s := largeTopic(t, 1, 2)
	for _, host := range []string{"a b", "a\n", "\x00", "a\u00a0b", "a\x7f", "h:1", "[::1]:1", "ssl://h", "a,b"} {
		resp, result := ManualBroker{BrokerID: 7, Host: host, Port: 9092}.Plan(s.view())
		if resp.Refusal == nil || resp.Refusal.Err != kerr.InvalidRegistration || len(result.Records) > 0 {
			t.Errorf("host %q: %+v", host, resp)
		}
	}
	for _, host := range []string{"::1", "[::1]", "10.0.0.1", "kafka-1.example.net", "bücher.example", "under_score"} {
		resp, _ := ManualBroker{BrokerID: 7, Host: host, Port: 9092}.Plan(s.view())
		if resp.Refusal != nil {
			t.Errorf("host %q: %v", host, resp.Refusal)
		}
	}
}
