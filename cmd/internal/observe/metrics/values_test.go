package metrics

import (
	"math"
	"testing"
	"time"

	"yakt/controller/image"
	"yakt/raftlog"
	"yakt/records"
	"yakt/wire"
)

// values returns the values of a metric by the value of one of its labels.
func (p *page) values(name, label string) map[string]float64 {
	all := map[string]float64{}
	for _, m := range p.families[name].GetMetric() {
		key := ""
		for _, l := range m.Label {
			if l.GetName() == label {
				key = l.GetValue()
			}
		}
		all[key] = m.GetGauge().GetValue() + m.GetCounter().GetValue()
	}
	return all
}

func TestBrokersCountAsInApache(t *testing.T) {
	edit := new(image.Image).Edit()
	for id, state := range [][2]bool{{false, false}, {false, true}, {true, true}, {true, false}} {
		edit.Replay(&records.RegisterBroker{
			BrokerID: int32(id), IncarnationID: records.UUID{1}, Fenced: state[0], InControlledShutdown: state[1],
		}, int64(id))
	}
	s := scrape{page: newPage()}
	s.addBrokers(edit.Image())
	const kc = "kafka_controller_kafkacontroller_"
	for name, want := range map[string]float64{
		"activebrokercount": 2, "fencedbrokercount": 2, "controlledshutdownbrokercount": 2,
	} {
		if got := s.values(kc+name, "")[""]; got != want {
			t.Errorf("%s is %v, want %v", name, got, want)
		}
	}
	states := s.values(kc+"brokerregistrationstate", "broker")
	if states["0"] != 30 || states["1"] != 20 || states["2"] != 10 || states["3"] != 10 {
		t.Errorf("the states are %v", states)
	}
}

// A node that waits for `yakt quorum add` must not cause the alert for a node that is cut off. A
// member that starts without the others must, although it has not applied any record.
func TestLagIsThatOfAMember(t *testing.T) {
	now := time.UnixMilli(5000)
	s := scrape{sample: sample{at: now}}
	if lag := s.lagMillis(new(image.Image), false); !math.IsNaN(lag) {
		t.Errorf("the lag of a waiting node is %v ms", lag)
	}
	alone := scrape{sample: sample{at: processStart.Add(time.Minute)}}
	if lag := alone.lagMillis(new(image.Image), true); lag != 60_000 {
		t.Errorf("the lag is %v ms a minute after the start", lag)
	}
	edit := new(image.Image).Edit()
	edit.Advance(1, 1, 2000)
	if lag := s.lagMillis(edit.Image(), true); lag != 3000 {
		t.Errorf("the lag is %v ms, want 3000", lag)
	}
	s.log = raftlog.Metrics{UpToDate: now.Add(-time.Second)}
	if lag := s.lagMillis(edit.Image(), true); lag != 1000 {
		t.Errorf("the lag is %v ms, want 1000", lag)
	}
	edit.Advance(2, 1, processStart.Add(24*time.Hour).UnixMilli())
	if cutOff, lag := alone.lagMillis(edit.Image(), true), s.lagMillis(edit.Image(), true); cutOff != 60_000 || lag != 1000 {
		t.Errorf("with a record from the future the lags are %v and %v ms, want 60000 and 1000", cutOff, lag)
	}
}

func TestFetchHasTheNameForFollowersToo(t *testing.T) {
	s := scrape{page: newPage()}
	s.addAPI(1, wire.APIMetrics{Versions: map[int16]uint64{18: 7}, Errors: map[int16]uint64{0: 7}}, wire.APIMetrics{})
	const group = "kafka_network_requestmetrics_"
	if got := s.values(group+"requests_total", "request"); got["Fetch"] != 7 || got["FetchFollower"] != 7 {
		t.Errorf("requests %v", got)
	}
	if got := s.values(group+"errors_total", "request"); got["Fetch"] != 7 || len(got) != 1 {
		t.Errorf("errors %v", got)
	}
}
