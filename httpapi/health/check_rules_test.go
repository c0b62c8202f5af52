package health

import (
	"slices"
	"testing"

	"yakt/controller/image"
	"yakt/records"
)

func TestIneffectiveRulesAreNotedUntilTheyAreReplaced(t *testing.T) {
	w := newWorld(true)
	acl := func(id byte, name string, patternType int8) *records.AccessControlEntry {
		return &records.AccessControlEntry{
			ID: records.UUID{1, id}, ResourceType: 2, ResourceName: name, PatternType: patternType,
			Principal: "User:alice", Host: "*", Operation: 3, PermissionType: 2,
		}
	}
	quota := func(user string, remove bool) *records.ClientQuota {
		entity := []records.QuotaEntity{{Type: image.QuotaUser, Name: &user}}
		return &records.ClientQuota{Entity: entity, Key: "producer_byte_rate", Value: 1, Remove: remove}
	}
	config := func(key string, value *string) *records.Config {
		return &records.Config{ResourceType: image.ConfigBroker, Name: key, Value: value}
	}
	checkNote := func(sight Sight, total int, kinds ...string) {
		t.Helper()
		report := Status(w.img, w.Facts, sight)
		if report.Verdict != OK || codes(report.Checks) != "RULES_WITHOUT_EFFECT" || report.Checks[0].Total != total {
			t.Fatalf("%+v, want a note with %d rules", report.Checks, total)
		}
		hasKind := func(o Object, kind string) bool { return o.Kind == kind }
		if objects := report.Checks[0].Objects; !slices.EqualFunc(objects, kinds, hasKind) {
			t.Errorf("%+v, want the kinds %q", objects, kinds)
		}
	}

	w.replay(acl(0, "orders-*", image.ACLLiteral), quota("User:alice", false), config("retention.ms", new("1")))
	checkNote(seesAll, 3, kindSetting, kindQuota, kindACL)
	withoutConfigs := seesAll
	withoutConfigs.ClusterConfigs = false
	checkNote(withoutConfigs, 3, kindACL)

	w.replay(acl(1, "orders-", image.ACLPrefixed), quota("alice", false), config("log.retention.ms", new("1")))
	w.replay(&records.RemoveAccessControlEntry{ID: records.UUID{1, 0}}, quota("User:alice", true), config("retention.ms", nil))
	w.replay(config("my.plugin.interval.ms", new("1")))
	if checks := w.Status(w.img).Checks; len(checks) > 0 {
		t.Errorf("with sound rules: %+v", checks)
	}

	for id := range byte(MaxListed + 5) {
		w.replay(acl(2+id, "*", image.ACLPrefixed))
	}
	checkNote(seesAll, MaxListed+5, slices.Repeat([]string{kindACL}, MaxListed)...)
}
