package plan

// This file ties an apply to a reviewed diff. A fingerprint is a digest of the request, followed by one of the state of its objects.
// Neither includes a secret, because it would confirm a guess. Neither depends on the caller's permissions to change, because one
// caller may review what another applies.

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/records"
)

// digestBytes is enough to rule out that two requests or states have the same digest by accident.
const digestBytes = 8

var errOutdatedPlan = refuse(kerr.InvalidUpdateVersion, "The input, the options or their objects in the cluster have changed since "+
	"the plan was made. Nothing was changed; review a new diff.")

// checkFingerprint gives the complete diff its fingerprint, and refuses an operation that is tied to another.
func (a *applier) checkFingerprint() *Refusal {
	request := a.op.digest(a.view.Settings.ClusterID)
	a.diff.Fingerprint = request + digestOf(a.state)

	// A pipeline repeats an apply whose response was lost. With another request, the reviewed changes may never have been made.
	isRepetition := len(a.diff.Changes) == 0 && strings.HasPrefix(a.op.Fingerprint, request)
	if a.op.Fingerprint == "" || a.op.Fingerprint == a.diff.Fingerprint || isRepetition {
		return nil
	}
	return errOutdatedPlan
}

// digest identifies what an operation asks of a cluster, whatever the order of its lists.
func (op Apply) digest(clusterID string) string {
	var entries []string
	var buffer []byte
	add := func(facts ...any) {
		buffer = appendFacts(buffer[:0], facts)
		entries = append(entries, string(buffer))
	}

	add("options", clusterID, op.Owner, op.Prune, op.TakeOver)
	for _, t := range op.Topics {
		add("topic", t.Name, t.Unmanaged, t.Partitions, t.Factor, publicConfigs(t.Configs))
	}
	for _, u := range op.Users {
		add("user", u.Name, u.Unmanaged, u.Mechanisms)
	}
	for _, q := range op.Quotas {
		add("quota", q.object().key(), q.Unmanaged, q.Quotas)
	}
	for _, p := range op.Principals {
		add("principal", p.Principal, p.Unmanaged)
		for i := range p.ACLs {
			add(requestedACLContent(&p.ACLs[i]))
		}
	}

	slices.Sort(entries)
	sum := sha256.New()
	for _, entry := range slices.Compact(entries) {
		io.WriteString(sum, entry)
	}
	return digestOf(sum)
}

func digestOf(sum hash.Hash) string { return hex.EncodeToString(sum.Sum(nil)[:digestBytes]) }

// witness adds facts about the state of an object to the fingerprint.
func (a *applier) witness(facts ...any) {
	a.encoded = appendFacts(a.encoded[:0], facts)
	a.state.Write(a.encoded)
}

func appendFacts(encoded []byte, facts []any) []byte {
	for _, fact := range facts {
		encoded = appendFact(encoded, fact)
	}
	return append(encoded, '\n')
}

// appendFact encodes a fact so that its end is unambiguous. The frequent types avoid fmt, which would take a third of the plan's time.
func appendFact(encoded []byte, fact any) []byte {
	switch fact := fact.(type) {
	case string:
		return appendSized(encoded, fact)
	case records.UUID:
		return append(append(encoded, '#'), fact[:]...)
	case aclContent:
		encoded = append(encoded, '@', byte(fact.pattern.resourceType), byte(fact.pattern.patternType), byte(fact.operation), byte(fact.permission))
		return appendSized(encoded, fact.pattern.name, fact.principal, fact.host)
	case map[string]string:
		for _, key := range slices.Sorted(maps.Keys(fact)) {
			encoded = appendSized(encoded, key, fact[key])
		}
		return append(encoded, '}')
	}
	return fmt.Appendf(encoded, "%#v,", fact)
}

// appendSized appends some texts, each after its length.
func appendSized(encoded []byte, texts ...string) []byte {
	for _, text := range texts {
		encoded = binary.AppendUvarint(append(encoded, '$'), uint64(len(text)))
		encoded = append(encoded, text...)
	}
	return encoded
}
