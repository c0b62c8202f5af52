package report

import (
	"strings"
	"testing"
)

// TestPredicatesDifferAsIntended has a row for each state of a broker, and a column for each predicate.
func TestPredicatesDifferAsIntended(t *testing.T) {
	columns := []struct {
		letter    string
		predicate func(BrokerStatus) bool
	}{
		{"U", BrokerStatus.Unusable}, {"X", BrokerStatus.Lifeless}, {"M", BrokerStatus.LacksMetadata}, {"S", BrokerStatus.Stalled}, {"H", BrokerStatus.Hangs},
		{"0", BrokerStatus.CountsAsStopped}, {"?", BrokerStatus.Unconfirmed}, {"T", BrokerStatus.CanTakeOver}, {"F", BrokerStatus.MayMissFailover},
		{"I", BrokerStatus.Impaired}, {"R", BrokerStatus.MayRun}, {"B", BrokerStatus.SendsHeartbeats},
		{"L", BrokerStatus.Live}, {"D", BrokerStatus.Dead}, {"Q", BrokerStatus.BlocksHandovers},
		{"Y", BrokerStatus.Steady}, {"O", BrokerStatus.CanHandOver},
		{"K", BrokerStatus.LooksSick},
		{"N", BrokerStatus.MayNeedRestart}, {"C", BrokerStatus.MayCatchUp},
	}
	present := func(c Condition) BrokerStatus { return BrokerStatus{Condition: c, Present: true} }
	faulty := func(c Condition) BrokerStatus { return BrokerStatus{Condition: c, Fault: c, Present: true} }

	// The groups are health, can-stop, elections, the balancer, preferred elections, demote.after and max.shutdown.delay.
	for _, row := range []struct {
		want, name string
		account    BrokerStatus
	}{
		{"..... ..T. .RB L.. YO . .C", "serving", present(Serving)},
		{"..... ..T. .RB L.. YO . .C", "in a brief pause", BrokerStatus{Condition: Serving, Present: true, Paused: BriefPause}},
		{"..... ..T. .RB L.. .. K .C", "in a longer pause", BrokerStatus{Condition: Serving, Present: true, Paused: BriefPause + 1}},
		{"..... ..T. .RB L.. YO . NC", "with a failed disk", BrokerStatus{Condition: Serving, Present: true, FailedDirs: 1}},
		{"..... 0... .RB L.. .O . ..", "in a delayed shutdown", BrokerStatus{Condition: Serving, ShutdownDelaySeconds: 1}},

		{"..... .?.F .R. L.. .. K .C", "unheard", present(Unheard)},
		{"..... .?.F IR. ... .. K .C", "disconnected", present(Disconnected)},
		{"..... .?.. .RB L.. .. K .C", "yet to answer a query", present(QueryPending)},
		{"..... .?.F IRB ..Q .. K NC", "no longer queried", faulty(QueriesSuspended)},
		{"..... .?.. ... ... .. K ..", "in a later release's condition", BrokerStatus{Condition: "new"}},

		{"U.M.. 0?.F IRB ... .. K NC", "lagging", faulty(Lagging)},
		{"U.MS. 0?.F IRB ... .. K N.", "stalled", BrokerStatus{Condition: Lagging, Fault: Lagging, Present: true, StalledSeconds: 30}},
		{"U..SH 0?.F IRB ... .. K N.", "hung", faulty(Hung)},
		{"U.... 0?.F IRB ..Q .. K N.", "unresponsive", faulty(Unresponsive)},
		{"U.... 0?.F I.. ... .. K N.", "ahead of the quorum", faulty(KnowsLostRecords)},
		{"UX... 0?.F I.. ... .. K .C", "silent", present(Silent)},
		{"UX... 0?.F I.. ... .. K N.", "crashed", faulty(Crashed)},

		{"U.... 0?.. ... ... .O . ..", "stopping", BrokerStatus{Condition: Stopping}},
		{"U.... 0?.. ... ... .. . N.", "stopping and hung", BrokerStatus{Condition: Stopping, Fault: Hung}},
		{"U.MS. 0?.. ... ... .. K N.", "stopping and stalled", BrokerStatus{Condition: Stopping, Paused: LongPause, StalledSeconds: 30}},
		{"UX... 0?.. ... .D. .. K ..", "fenced", BrokerStatus{Condition: Fenced}},
		{"UX... 0?.. ... .D. .. K .C", "fenced, and lately fetching", present(Fenced)},
		{"UX... 0?.. .R. .D. .. K ..", "fenced, and yet to be heard", BrokerStatus{Condition: Fenced, MayBeStarting: true}},
		{"U.... 0?.. .RB ... .. K .C", "starting", present(Starting)},
	} {
		got := ""
		for _, column := range columns {
			if column.predicate(row.account) {
				got += column.letter
			} else {
				got += "."
			}
		}
		if want := strings.ReplaceAll(row.want, " ", ""); got != want {
			t.Errorf("a broker that is %s has %s, expected %s", row.name, got, want)
		}
	}
}
