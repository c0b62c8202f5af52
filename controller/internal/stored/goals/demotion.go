package goals

// This file stores what the policy demote.after has done: the one broker that it has demoted, and how often it has demoted
// each broker before. The keys stand among the policies, so an older release ignores them, and lets the broker lead again.

import (
	"fmt"
	"strconv"

	"yakt/controller/image"
	"yakt/controller/internal/stored/ownstate"
	"yakt/records"
	"yakt/records/collections"
)

const (
	// demotionKey has the present demotion. There is only one key, because the policy handles one broker at a time.
	demotionKey = prefix + policyPrefix + "demoted"
	// demotionCountPrefix begins the key that counts the ended demotions of a broker.
	demotionCountPrefix = prefix + policyPrefix + "demotions."
)

// Sickness is the evidence on which the policy has demoted a broker.
type Sickness string

const (
	// Stalled means that the broker sent heartbeats, but applied no metadata or left requests about its logs unanswered.
	Stalled Sickness = "stalled"
	// Unreachable means that its followers could not replicate from it, although they could from other leaders.
	Unreachable Sickness = "unreachable"
)

// Symptom describes the evidence, as the end of a sentence that has named the broker.
func (s Sickness) Symptom() string {
	if s == Unreachable {
		return "its followers could not replicate from it"
	}
	return "it sent heartbeats but had stopped working"
}

// Demotion is the demotion of a sick broker.
type Demotion struct {
	Broker int32
	Cause  Sickness
	// HandedOver says that each partition of the broker has had its chance to elect another leader. That can take
	// several steps, which the next active controller continues after a failover.
	HandedOver bool
}

// DemotionIn returns the demotion that an image stores, if there is one.
func DemotionIn(img *image.Image) (Demotion, bool) {
	value, stored := img.Config(image.ConfigBroker, ownstate.Resource, demotionKey)
	if !stored {
		return Demotion{}, false
	}
	return DecodeDemotion(demotionKey, value)
}

// DecodeDemotion returns the demotion in a config, if that is one.
func DecodeDemotion(key, value string) (Demotion, bool) {
	if key != demotionKey {
		return Demotion{}, false
	}
	var d Demotion
	valid := scan(value, "%d %s %t", &d.Broker, &d.Cause, &d.HandedOver)
	return d, valid
}

// Record returns the record that stores the demotion.
func (d Demotion) Record() records.Record {
	return record(demotionKey, fmt.Sprintf("%d %s %t", d.Broker, d.Cause, d.HandedOver), true)
}

// NoDemotion returns the record that deletes the stored demotion.
func NoDemotion() records.Record { return record(demotionKey, "", false) }

// DemotionCounts returns, by broker, how many demotions have ended that the policy still remembers.
func DemotionCounts(img *image.Image) (counts map[int32]int) {
	for key, value := range ownstate.WithPrefix(img, demotionCountPrefix) {
		var broker int32
		var count int
		if scan(key[len(demotionCountPrefix):], "%d", &broker) && scan(value, "%d", &count) {
			collections.Put(&counts, broker, count)
		}
	}
	return counts
}

// DemotionCount returns the record that stores the number of a broker's ended demotions. For 0, it deletes the key.
func DemotionCount(broker int32, count int) records.Record {
	return record(fmt.Sprint(demotionCountPrefix, broker), strconv.Itoa(count), count != 0)
}

// IsDemoted reports whether an operator or the policy has demoted a broker.
func (s State) IsDemoted(broker int32) bool { return s.Demote[broker] || s.Sick[broker] }

// Demoted returns the brokers that an operator or the policy has demoted in an image.
func Demoted(img *image.Image) map[int32]bool {
	brokers := OfBrokers(img).Demote
	if d, stored := DemotionIn(img); stored {
		collections.Put(&brokers, d.Broker, true)
	}
	return brokers
}
