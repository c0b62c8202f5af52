package risks

import (
	"strings"
	"testing"

	"yakt/controller/report"
)

func TestOnlyKnownHarmOfAMoveNeedsConsent(t *testing.T) {
	for _, test := range []struct {
		move     report.MoveForecast
		receiver report.ReceiverForecast
		code     Code
		consent  bool
	}{
		{code: MoveUnthrottled},
		{move: report.MoveForecast{Factor: 1}, code: FewerReplicas, consent: true},
		{move: report.MoveForecast{Stalls: true}, code: MoveStallsWrites, consent: true},
		{move: report.MoveForecast{WhyStallUnknown: "it is"}, code: NotChecked},
		{move: report.MoveForecast{SizeUnknown: true}, code: NotChecked},
		{move: report.MoveForecast{OnlyRack: "a"}, code: PoorRackSpread},
		{move: report.MoveForecast{WorseSpread: true}, code: PoorRackSpread},
		{move: report.MoveForecast{Balanced: true}, code: BalancerMayOverride},
		{receiver: report.ReceiverForecast{Overflows: true, ExceedsLimit: true}, code: DiskOverflows, consent: true},
		{receiver: report.ReceiverForecast{ExceedsLimit: true}, code: DiskAboveLimit},
		{receiver: report.ReceiverForecast{WhySpaceUnknown: "it is"}, code: NotChecked},
	} {
		forecast := report.Forecast{Moves: []report.MoveForecast{test.move}, Receivers: []report.ReceiverForecast{test.receiver}}
		if got := OfReassignments(forecast, nil)[0]; got.Code != test.code || got.NeedsConsent != test.consent {
			t.Errorf("got %+v for %+v", got, test)
		}
	}
}

func TestManyWarningsOfAPlanHideNoDanger(t *testing.T) {
	moves := make([]report.MoveForecast, 100)
	for i := range moves {
		moves[i].Partition = int32(i)
		moves[i].Balanced = true
	}
	moves[99].Stalls = true
	got := OfReassignments(report.Forecast{Moves: moves}, nil)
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

func TestDisksOfFormerTargetsAndSharedFileSystemsNeedNoConsent(t *testing.T) {
	former := report.Forecast{FormerTargets: []report.ReceiverForecast{{Overflows: true, OverflowsIfShared: true}}}
	wantSecurityCodes(t, "a former target", OfReassignments(former, nil), "DISK_OVERFLOWS")
	shared := report.Forecast{Receivers: []report.ReceiverForecast{{OverflowsIfShared: true}}}
	wantSecurityCodes(t, "a shared file system", OfReassignments(shared, nil), "SHARED_DISK_OVERFLOWS MOVE_UNTHROTTLED")
}

func TestCancellationWarnsIfItMayKeepAFormerTarget(t *testing.T) {
	for name, test := range map[string]struct {
		removing, isr, original []int32
		want                    string
	}{
		"a lower factor, by the history": {removing: []int32{1, 2}, isr: []int32{1}, original: []int32{2, 1}},
		"a changed move, by the history": {removing: []int32{2}, isr: []int32{1, 2}, original: []int32{1}, want: "CANCEL_DOES_NOT_RESTORE"},
		"a plain move":                   {removing: []int32{2}, isr: []int32{1, 2}},
		"one replica too many":           {removing: []int32{1, 2}, isr: []int32{1, 2}, want: "CANCEL_DOES_NOT_RESTORE"},
		"a replica that lags":            {removing: []int32{2}, isr: []int32{1}, want: "CANCEL_DOES_NOT_RESTORE"},
		"a hidden topic":                 {removing: []int32{1, 2}, want: "CANCEL_DROPS_IN_SYNC!"},
	} {
		c := Cancellation{Replicas: []int32{3, 1, 2}, Adding: []int32{3}, Removing: test.removing, ISR: test.isr, Original: test.original}
		wantSecurityCodes(t, name, OfCancellations([]Cancellation{c}), test.want)
	}
}
