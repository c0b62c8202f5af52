package controller

import (
	"strings"
	"testing"

	"yakt/controller/access"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
)

func TestApplyWaitsForTheUpgradeOfEachVoter(t *testing.T) {
	c, l := start(t)
	l.setOthers(fakeMember{voter: fakeVoter(2, "inside-2"), votes: true})
	awaitVoters(t, c, l, "1: CONTROLLER, 2: CONTROLLER")
	refusalOf := func(op plan.Apply) *plan.Refusal {
		preview, err := c.PreviewApply(t.Context(), access.Caller{}, op)
		if err != nil {
			t.Fatal(err)
		}
		return preview.Refusal
	}

	if refusal := refusalOf(plan.Apply{}); refusal != nil {
		t.Errorf("beside a voter that has never started: %v", refusal)
	}
	registerVoter2(t, c, goals.OwnersLevel-1)
	if refusal := refusalOf(plan.Apply{}); refusal == nil || !strings.Contains(refusal.Message, "finish the upgrade") {
		t.Errorf("beside the previous release: %v", refusal)
	}
	if refusal := refusalOf(plan.Apply{ComparesOnly: true}); refusal != nil {
		t.Errorf("a diff beside the previous release: %v", refusal)
	}
	registerVoter2(t, c, goals.Level)
	if refusal := refusalOf(plan.Apply{}); refusal != nil {
		t.Errorf("after the upgrade: %v", refusal)
	}
}
