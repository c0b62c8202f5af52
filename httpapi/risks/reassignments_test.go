package risks

import (
	"strings"
	"testing"

	"yakt/controller/query"
)

func TestOnlyKnownHarmOfAMoveNeedsConsent(t *testing.T) {
	for _, test := range []struct {
		move     query.MoveForecast
		receiver query.ReceiverForecast
		code     Code
		consent  bool
	}{
		{code: MoveUnthrottled},
		{move: query.MoveForecast{Factor: 1}, code: FewerReplicas, consent: true},
		{move: query.MoveForecast{Stalls: true}, code: MoveStallsWrites, consent: true},
		{move: query.MoveForecast{WhyStallUnknown: "it is"}, code: NotChecked},
		{move: query.MoveForecast{SizeUnknown: true}, code: NotChecked},
		{move: query.MoveForecast{OnlyRack: "a"}, code: PoorRackSpread},
		{move: query.MoveForecast{WorseSpread: true}, code: PoorRackSpread},
		{move: query.MoveForecast{Balanced: true}, code: BalancerMayOverride},
		{receiver: query.ReceiverForecast{Overflows: true, ExceedsLimit: true}, code: DiskOverflows, consent: true},
		{receiver: query.ReceiverForecast{ExceedsLimit: true}, code: DiskAboveLimit},
		{receiver: query.ReceiverForecast{WhySpaceUnknown: "it is"}, code: NotChecked},
	} {
		forecast := query.Forecast{Moves: []query.MoveForecast{test.move}, Receivers: []query.ReceiverForecast{test.receiver}}
		if got := OfReassignments(forecast, nil)[0]; got.Code != test.code || got.NeedsConsent != test.consent {
			t.Errorf("got %+v for %+v", got, test)
		}
	}
}

func TestManyWarningsOfAPlanHideNoDanger(t *testing.T) {
	moves := make([]query.MoveForecast, 100)
	for i := range moves {
		moves[i].Partition = int32(i)
		moves[i].Balanced = true
	}
	moves[99].Stalls = true
	got := OfReassignments(query.Forecast{Moves: moves}, nil)
	if len(got) != 11 || !strings.Contains(got[9].Message, "90 more") || !got[10].NeedsConsent {
		t.Errorf("got %+v, want ten warnings that count the others, and the stall", got)
	}
}

func TestCancellationIsRiskyUnlessTheInSyncReplicasStay(t *testing.T) {
	for _, test := range []struct {
		isr  []int32
		code Code
	}{
		{[]int32{1}, ""},
		{[]int32{1, 2}, CancelDropsInSync},
		{[]int32{2}, CancelLosesMessages},
		{[]int32{}, CancelLosesMessages},
		{nil, CancelDropsInSync},
	} {
		got := append(OfCancellations([]Cancellation{{Adding: []int32{2, 3}, ISR: test.isr}}), Risk{})[0]
		if got.Code != test.code || got.NeedsConsent != (test.code != "") {
			t.Errorf("the ISR %v has the risk %+v, want %q", test.isr, got, test.code)
		}
	}
}
