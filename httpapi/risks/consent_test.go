package risks

import (
	"slices"
	"testing"
)

func TestConsentCoversOnlyWhatItNames(t *testing.T) {
	all := []Risk{
		warning(NotChecked, ""), danger(TopicDeleted, ""), danger(TopicDeleted, "another"), danger(ManyTopicsPruned, ""),
		warning(BrokersLockedOut, ""), warning(CallerLockedOut, ""), warning(ControllersLockedOut, ""),
	}
	for _, test := range []struct {
		consent Consent
		lacks   []Code
	}{
		{Consent{}, []Code{BrokersLockedOut, CallerLockedOut, ControllersLockedOut, ManyTopicsPruned, TopicDeleted}},
		{Consent{Yes: true}, []Code{BrokersLockedOut, CallerLockedOut, ControllersLockedOut, ManyTopicsPruned}},
		{Consent{Codes: append(Lockouts(), TopicDeleted, ManyTopicsPruned)}, []Code{ManyTopicsPruned}},
		{Consent{Codes: Lockouts(), SawPrunedTopics: true}, []Code{TopicDeleted}},
	} {
		if got := test.consent.Lacks(all); !slices.Equal(got, test.lacks) {
			t.Errorf("%+v lacks %v, want %v", test.consent, got, test.lacks)
		}
	}
}

func TestPruneIsSuspectAboveHalfOrBesideNewTopics(t *testing.T) {
	for counts, isSuspect := range map[[3]int]bool{
		{4, 2, 0}: false, {4, 3, 0}: true, {1, 1, 0}: true, {4, 1, 1}: true, {4, 0, 9}: false, {0, 0, 1}: false,
	} {
		if found := OfPrune(counts[0], counts[1], counts[2]); (len(found) > 0) != isSuspect {
			t.Errorf("owned, deleted and created %v: %v", counts, found)
		}
	}
}
