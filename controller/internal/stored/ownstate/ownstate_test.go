package ownstate

import (
	"iter"
	"slices"
	"testing"

	"yakt/controller/image"
)

func TestEachPackageGetsOnlyItsKeys(t *testing.T) {
	ofBalancer := []string{Prefix + "drain.1", Prefix + "policy.demote.after", Prefix + "policy.origin.x", Prefix + "throttle"}
	ofMinISR := []string{MinISRPrefix + "automatic", MinISRPrefix + "held.a", MinISRPrefix + "held.b"}
	others := []string{"log.retention.ms", DeferredPrefix + "1", RecoveryPrefix + "1", SuspensionPrefix + "1", "zookeeper.connect"}

	edit := new(image.Image).Edit()
	for i, key := range slices.Concat(ofBalancer, ofMinISR, others) {
		edit.Replay(Record(key, new("1")), int64(i))
	}
	img := edit.Image()

	keys := func(configs iter.Seq2[string, string]) (all []string) {
		for key := range configs {
			all = append(all, key)
		}
		return all
	}
	if got := keys(OfBalancer(img)); !slices.Equal(got, ofBalancer) {
		t.Errorf("the balancer gets %v, want %v", got, ofBalancer)
	}
	if got := keys(WithPrefix(img, MinISRPrefix)); !slices.Equal(got, ofMinISR) {
		t.Errorf("the prefix selects %v, want %v", got, ofMinISR)
	}
}
