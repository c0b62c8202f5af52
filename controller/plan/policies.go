package plan

import (
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/controller/internal/shell"
	"yakt/records"
)

// This file stores an operator's policies, and enforces those that refuse requests.

// PolicyChange is the request of [ChangePolicies].
type PolicyChange struct {
	Set                map[string]string // by name, as people write them; "off" removes one
	Protect, Unprotect []string          // names of topics, or patterns with * and ?
	Hold               string            // for how long no automatic move starts, such as 2h; "off" ends that
}

// Each deleted topic is matched against each pattern.
const maxProtections, maxPatterns = 2000, 100

// ChangePolicies changes some policies, all or nothing. A caller may repeat it. unknown is the refusal
// if some voter could not enforce a policy; removing one and a hold are always possible.
func ChangePolicies(v *View, c PolicyChange, unknown *Refusal) Result {
	for _, op := range []access.Operation{access.Alter, access.AlterConfigs} {
		if denied := v.needs(op, access.Cluster); denied != nil {
			return Result{Refusal: denied}
		}
	}
	recs, refused := v.setPolicies(c)
	if refused != nil {
		return Result{Refusal: refused}
	}
	protections, refused := v.setProtections(c)
	if refused != nil {
		return Result{Refusal: refused}
	}
	recs = append(recs, protections...)
	adds := func(r records.Record) bool {
		p, _ := goals.PolicyOf(r.(*records.Config).Name)
		return r.(*records.Config).Value != nil && p != goals.HoldUntil
	}
	if unknown != nil && slices.ContainsFunc(recs, adds) {
		return Result{Refusal: unknown}
	}
	return Result{Records: recs}
}

func (v *View) setPolicies(c PolicyChange) (recs []records.Record, _ *Refusal) {
	s := goals.Read(v.Image)
	before := s.Policies
	for _, name := range slices.Sorted(maps.Keys(c.Set)) {
		p, value, err := goals.ParsePolicy(name, c.Set[name])
		if err != nil {
			return nil, refuse(kerr.InvalidRequest, "Nothing has changed: %v.", err)
		}
		if s.Policies[p] = value; p == goals.RelieveAbove {
			s.Relieved = nil // an operator lets a relief that has gained nothing try again
		}
	}
	switch d, err := goals.ParseDuration(c.Hold); {
	case c.Hold == "":
	case strings.EqualFold(c.Hold, "off") || err == nil && d == 0:
		s.Policies[goals.HoldUntil] = 0
	case err != nil || d < 0 || d > goals.LongestWait:
		return nil, refuse(kerr.InvalidRequest, "%.40q is not a time of up to 30 days; write it as 90m, 2h or 1d, or use off.", c.Hold)
	default:
		s.Policies[goals.HoldUntil] = v.Now.Add(d).UnixMilli()
	}
	if !before.Automatic() {
		s.PolicyConfirmed = v.Image.Epoch()
	}
	for p, value := range s.Policies {
		if value != before[p] {
			recs = append(recs, goals.Policy(p).Record(value))
		}
	}
	return append(recs, s.Records(v.Image)...), nil
}

func (v *View) setProtections(c PolicyChange) (recs []records.Record, _ *Refusal) {
	tooMany := refuse(kerr.InvalidRequest, "At most %d names can be protected, and %d of them may be patterns.",
		maxProtections, maxPatterns)
	if len(c.Protect)+len(c.Unprotect) > maxProtections {
		return nil, tooMany
	}
	for _, pattern := range slices.Concat(c.Protect, c.Unprotect) {
		if !goals.IsPattern(pattern) {
			return nil, refuse(kerr.InvalidRequest, "%.300q is neither the name of a topic nor a pattern; "+
				"in a pattern, * stands for any text and ? for one character.", pattern)
		}
	}
	all := goals.Protections(v.Image)
	for _, pattern := range c.Unprotect {
		if i := slices.Index(all, pattern); i >= 0 {
			all, recs = slices.Delete(all, i, i+1), append(recs, goals.Protect(pattern, false))
		}
	}
	for _, pattern := range c.Protect {
		if !slices.Contains(all, pattern) {
			all, recs = append(all, pattern), append(recs, goals.Protect(pattern, true))
		}
	}
	if len(all) > maxProtections || len(newProtection(all).patterns) > maxPatterns {
		return nil, tooMany
	}
	return recs, nil
}

// protection has the topics that cannot be deleted.
type protection struct{ names, patterns []string }

func newProtection(sorted []string) (p protection) {
	for _, entry := range sorted {
		if strings.ContainsAny(entry, "*?") {
			p.patterns = append(p.patterns, entry)
		} else {
			p.names = append(p.names, entry)
		}
	}
	return p
}

// check refuses the deletion of a protected topic.
func (p protection) check(topic string) *Refusal {
	var entries []string
	if _, named := slices.BinarySearch(p.names, topic); named {
		entries = append(entries, topic)
	}
	for _, pattern := range p.patterns {
		if goals.Matches(pattern, topic) {
			entries = append(entries, pattern)
		}
	}
	if entries == nil {
		return nil
	}
	return refuse(kerr.PolicyViolation, "Topic %s is protected against deletion; to lift that, run `%s`.",
		topic, shell.Command("protect", entries, "--undo"))
}

// partitionLimits checks the new partitions of one request against the policies. Nil allows everything.
type partitionLimits struct {
	image                                *image.Image
	factor, perTopic, perBroker, cluster int

	added    load  // by the topics of this request that have passed
	internal *load // of Kafka's own topics, which do not count; nil until a limit is near
}

// load counts partitions, and the replicas of each broker.
type load struct {
	partitions int
	replicas   map[int32]int
}

func (l *load) add(replicas ...int32) {
	for _, id := range replicas {
		goals.Put(&l.replicas, id, l.replicas[id]+1)
	}
}

func (v *View) newPartitionLimits() *partitionLimits {
	if v.Image.NumConfigs(image.ConfigBroker, goals.Resource) == 0 {
		return nil
	}
	of := func(p goals.Policy) int { return int(p.In(v.Image)) }
	return &partitionLimits{
		image:  v.Image,
		factor: of(goals.MinFactor), perTopic: of(goals.MaxPerTopic),
		perBroker: of(goals.MaxPerBroker), cluster: of(goals.MaxPartitions),
	}
}

// remoteLogMetadataTopic holds the state of tiered storage (KIP-405). Kafka does not flag it as internal.
const remoteLogMetadataTopic = "__remote_log_metadata"

// brokersOwnTopics are the topics that brokers create for themselves. No limit applies to them: without
// them no group or transaction starts, and a broker with tiered storage shuts down.
var brokersOwnTopics = append(image.InternalTopics(), remoteLogMetadataTopic)

// forTopic returns the limits that apply to a topic.
func (l *partitionLimits) forTopic(topic string) *partitionLimits {
	if slices.Contains(brokersOwnTopics, topic) {
		return nil
	}
	return l
}

func (l *partitionLimits) exempt() *load {
	if l.internal == nil {
		l.internal = new(load)
		for _, name := range brokersOwnTopics {
			if t, ok := l.image.TopicByName(name); ok {
				for _, p := range t.Partitions() {
					l.internal.partitions++
					l.internal.add(p.Replicas...)
				}
			}
		}
	}
	return l.internal
}

// exceeds reports whether a broker would have too many replicas with some more.
func (l *partitionLimits) exceeds(broker int32, more int) bool {
	if l == nil || l.perBroker == 0 {
		return false
	}
	n, _ := l.image.NumReplicas(broker)
	return n+l.added.replicas[broker]+more > l.perBroker && more > l.room(broker) // the first test is cheaper
}

// room returns the replicas that a broker may still get.
func (l *partitionLimits) room(broker int32) int {
	if l == nil || l.perBroker == 0 {
		return math.MaxInt32
	}
	n, _ := l.image.NumReplicas(broker)
	return max(l.perBroker-n-l.added.replicas[broker]+l.exempt().replicas[broker], 0)
}

// check refuses the new partitions of a topic, which may have some already.
func (l *partitionLimits) check(topic string, had int, partitions []*records.Partition) *Refusal {
	if l == nil {
		return nil
	}
	violation := func(p goals.Policy, limit int, format string, a ...any) *Refusal {
		return refuse(kerr.PolicyViolation, "The policy %s is %d, but "+format, append([]any{p, limit}, a...)...)
	}
	switch factor, total := len(partitions[0].Replicas), l.image.NumPartitions()+l.added.partitions+len(partitions); {
	case factor < l.factor && had > 0:
		return violation(goals.MinFactor, l.factor, "the partitions of topic %s have %s; first run `%s`.",
			topic, amount(factor, "replica"), shell.Command("replicas", []string{topic, goals.MinFactor.Text(int64(l.factor))}))
	case factor < l.factor:
		return violation(goals.MinFactor, l.factor, "topic %s would have %s; ask for more, or raise "+
			"default.replication.factor if the topic is created automatically.", topic, amount(factor, "replica"))
	case l.perTopic > 0 && had+len(partitions) > l.perTopic:
		return violation(goals.MaxPerTopic, l.perTopic, "topic %s would have %d partitions; ask for fewer.",
			topic, had+len(partitions))
	case l.cluster > 0 && total > l.cluster && total-l.exempt().partitions > l.cluster:
		return violation(goals.MaxPartitions, l.cluster, "the cluster would have %d partitions; delete topics, "+
			"or have the policy raised.", total-l.exempt().partitions)
	}
	var own load
	for i := 0; l.perBroker > 0 && i < len(partitions); i++ {
		for _, id := range partitions[i].Replicas {
			if !l.exceeds(id, len(partitions)) { // this spares nearly all counting
				continue
			}
			if own.add(id); l.exceeds(id, own.replicas[id]) {
				return violation(goals.MaxPerBroker, l.perBroker, "broker %d would have more replicas; "+
					"ask for fewer partitions, or add a broker.", id)
			}
		}
	}
	return nil
}

// count notes partitions that the request creates.
func (l *partitionLimits) count(partitions []*records.Partition) {
	if l == nil {
		return
	}
	l.added.partitions += len(partitions)
	for i := 0; l.perBroker > 0 && i < len(partitions); i++ {
		l.added.add(partitions[i].Replicas...)
	}
}
