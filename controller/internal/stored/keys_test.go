package stored

import (
	"maps"
	"reflect"
	"testing"
	"time"

	"yakt/controller/image"
	"yakt/records"
)

func imageWith(recs ...*records.Config) *image.Image {
	edit := new(image.Image).Edit()
	for i, r := range recs {
		edit.Replay(r, int64(i))
	}
	return edit.Image()
}

// checkKey checks that a value is written as a name and a text, and is read back from them.
func checkKey[V any](t *testing.T, key Key[V], value V, name, text string) {
	t.Helper()
	name = "yakt.balance." + name
	if r := key.Set(value); r.Name != name || *r.Value != text {
		t.Errorf("%+v is written as %s=%s, want %s=%s", value, r.Name, *r.Value, name, text)
	}
	if got, ok := key.Get(imageWith(Record(name, &text))); !ok || !reflect.DeepEqual(got, value) {
		t.Errorf("%s=%s is read as %+v, %t; want %+v", name, text, got, ok, value)
	}
}

// checkFamily is checkKey for one subject of a family, which must be read back too.
func checkFamily[S comparable, V any](t *testing.T, family Family[S, V], subject S, value V, name, text string) {
	t.Helper()
	checkKey(t, family.Of(subject), value, name, text)
	if got, ok := family.Subject("yakt.balance." + name); !ok || got != subject {
		t.Errorf("%s has the subject %+v, %t; want %+v", name, got, ok, subject)
	}
}

// Other releases read these names and texts, so none may change.
func TestKeysKeepTheirBytes(t *testing.T) {
	const id = "AQAAAAAAAAAAAAAAAAAAAA"
	topic := records.UUID{1}
	at := image.PartitionKey{Topic: topic, ID: 7}
	disk := Disk{Broker: 2, Path: "/data.1"}

	checkFamily(t, Drains, 1, Drain{}, "drain.1", "true")
	checkFamily(t, Drains, 1, Drain{Repair: true}, "drain.1", "repair")
	checkFamily(t, Demotes, 1, true, "demote.1", "true")
	checkFamily(t, Returns, 1, true, "return.1", "true")
	checkKey(t, Rebalance, true, "even", "true")
	checkKey(t, ScopedRebalance, Scope{Except: "a*,b"}, "even.in", " a*,b")
	checkFamily(t, Factors, topic, 3, "factor."+id, "3")
	checkFamily(t, Reliefs, 1, Relief{Keep: 5, Space: 6, Dir: "/a b", Bytes: 9, Targets: []int32{2, 3}}, "relieve.1", `5 6 "/a b" 9 2 3`)
	checkFamily(t, EndedReliefs, 1, Relief{Keep: 5, Space: 6, Dir: "/a"}, "relieved.1", `5 6 "/a"`)
	checkFamily(t, DiskDrains, disk, DiskDrain{ID: topic, Rule: LocalNever, Emptied: true}, "disk.2./data.1", id+` true "never"`)
	checkFamily(t, Placements, Replica{at, 2}, "/a b", "place."+id+".7.2", "/a b")
	checkKey(t, AnyPlacement, true, "placements", "true")

	checkKey(t, Confirmed, 4, "confirmed", "4")
	checkKey(t, Rate, 1<<33, "rate", "8589934592")
	checkKey(t, DiskLimit, 70, "fill", "70")
	checkKey(t, AcceptStalls, true, "stalls", "true")
	checkKey(t, Planned, Work{Moves: 1, Bytes: 2, Sized: true, Offset: 3}, "planned", "1 2 true 3")

	checkFamily(t, Moves, at, Move{Add: 3, Remove: -1, Listed: true, FinalReplicas: []int32{1, 3}}, "move."+id+".7", "3 -1 true 1 3")
	origin := Move{Add: 3, Remove: 1, Automatic: true, Interrupted: &Move{Add: 4, Remove: 2}}
	checkFamily(t, Origins, at, origin, "policy.origin."+id+".7", "3 1 true 4 2 false")
	checkKey(t, MoveThrottle, Throttle{Ours: "10"}, "throttle", "10 ")
	local := LocalMove{Broker: 2, From: "/a", To: "/b", Cancelled: true}
	checkFamily(t, LocalMoves, at, local, "local."+id+".7", `2 "/a" "/b" false true`)
	checkKey(t, LocalThrottle, Throttle{Ours: "10", Previous: "20"}, "throttle.local", "10 20")
	checkFamily(t, Cordons, disk, Cordon{BrokerEpoch: 8}, "cordon.2./data.1", `8 ""`)

	checkKey(t, Policy("repair.after"), 1000, "policy.repair.after", "1000")
	checkFamily(t, Protections, "a.*", true, "policy.protect.a.*", "true")
	checkFamily(t, Exemptions, "a", true, "policy.exempt.a", "true")
	checkKey(t, PoliciesConfirmed, 4, "policy.confirmed", "4")
	checkKey(t, PoliciesConfirmedExempting, 4, "policy.confirmed.exempting", "4")
	checkKey(t, SickBroker, Demotion{Broker: 1, Cause: Stalled, HandedOver: true}, "policy.demoted", "1 stalled true")
	checkFamily(t, DemotionCounts, 1, 2, "policy.demotions.1", "2")
	delay := ShutdownDelay{Epoch: 8, Waited: time.Second, At: time.UnixMilli(5), Awaited: 2}
	checkFamily(t, ShutdownDelays, 1, delay, "policy.shutdown.1", "8 1000 5 2")

	checkFamily(t, AutoFactors, topic, AutoFactor{Replicas: 2, Created: time.UnixMilli(5)}, "policy.growth.topic."+id, "2 5")
	checkKey(t, GrowthPaused, true, "policy.growth.paused", "true")
	checkKey(t, AutomaticMinISR, 2, "policy.minisr.automatic", "2")
	checkFamily(t, HeldMinISRs, topic, 1, "policy.minisr.held."+id, "1")

	checkFamily(t, RestartedMarks, 1, true, "policy.recovery.restarted.1", "true")
	checkFamily(t, LeftMarks, 1, 42, "policy.recovery.left.1", "42")
	checkFamily(t, CrashedMarks, 1, true, "policy.recovery.crashed.1", "true")
	checkFamily(t, Suspensions, 1, 8, "policy.suspended.1", "8")
	page := pageID{broker: 1, epoch: 8, Assignment: Assignment{From: topic, To: topic}, number: 2}
	partitions := []image.PartitionKey{{Topic: topic}, at}
	checkFamily(t, DeferredPages, page, partitions, "policy.deferred.1.8."+id+"."+id+".2", id+":0,7")

	claims := Claims{topic: {"a b", "retention.ms"}, {2}: nil}
	claimPage := ClaimPage{Kind: TopicClaims, Owner: "team.shop", Number: 2}
	checkFamily(t, ClaimPages, claimPage, claims, "policy.owner.topic.team.shop.2", id+":a+b,retention.ms AgAAAAAAAAAAAAAAAAAAAA")
}

func TestFamilyReadsOnlyItsValidKeys(t *testing.T) {
	img := imageWith(
		DemotionCounts.Of(1).Set(2), DemotionCounts.Of(10).Set(3),
		Record(DemotionCounts.Prefix+"x", new("4")), Record(DemotionCounts.Prefix+"5", new("x")),
		SickBroker.Set(Demotion{}), Exemptions.Of("6").Set(true),
	)
	if got, want := DemotionCounts.Read(img), map[int32]int{1: 2, 10: 3}; !maps.Equal(got, want) {
		t.Errorf("the counts are %v, want %v", got, want)
	}
}

func TestAnyExceptSkipsOnlyItsPrefixes(t *testing.T) {
	skipped := []*records.Config{
		Record("log.retention.ms", new("1")), GrowthPaused.Set(true), EndedReliefs.Of(1).Set(Relief{}), Record("zookeeper.connect", new("1")),
	}
	if AnyExcept(imageWith(skipped...), PolicyPrefix, EndedReliefs.Prefix) {
		t.Error("a skipped key counts")
	}
	for _, r := range []*records.Config{Confirmed.Set(1), Reliefs.Of(1).Set(Relief{}), MoveThrottle.Set(Throttle{})} {
		if !AnyExcept(imageWith(append(skipped, r)...), PolicyPrefix, EndedReliefs.Prefix) {
			t.Errorf("%s does not count", r.Name)
		}
	}
}
