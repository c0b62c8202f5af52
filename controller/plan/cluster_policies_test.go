package plan

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
)

// governed is a cluster with policies.
type governed struct {
	testing.TB
	img     *image.Image
	filling map[int32]bool
	rand    *rand.Rand
}

func newGoverned(t testing.TB, brokers int, policies ...string) *governed {
	g := &governed{TB: t, img: clusterOf(make([]string, brokers), nil), rand: rand.New(rand.NewPCG(1, 2))}
	g.write(&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: int16(records.DefaultMetadataVersion)})
	change := PolicyChange{Set: map[string]string{}}
	for _, policy := range policies {
		name, value, _ := strings.Cut(policy, "=")
		change.Set[name] = value
	}
	if refusal := g.change(change); refusal != nil {
		t.Fatal(refusal)
	}
	return g
}

func (g *governed) view() *View {
	return &View{Image: g.img, Rand: g.rand, Filling: g.filling, Settings: &Settings{NumPartitions: 1, DefaultReplicationFactor: 1}}
}

func (g *governed) write(recs ...records.Record) {
	e := g.img.Edit()
	for i, r := range recs {
		e.Replay(r, g.img.EndOffset()+int64(i))
	}
	g.img = e.Image()
}

func (g *governed) change(c PolicyChange) *Refusal {
	r := ChangePolicies(g.view(), c, nil)
	g.write(r.Records...)
	return r.Refusal
}

// creation returns a request for topics, each as "NAME PARTITIONS FACTOR".
func creation(topics ...string) *kmsg.CreateTopicsRequest {
	req := &kmsg.CreateTopicsRequest{Version: 4}
	for _, text := range topics {
		var t kmsg.CreateTopicsRequestTopic
		fmt.Sscan(text, &t.Topic, &t.NumPartitions, &t.ReplicationFactor)
		req.Topics = append(req.Topics, t)
	}
	return req
}

// outcome returns "" for a success, the name of the policy that refuses, or that of another error.
func outcome(code int16, message *string) string {
	if code == kerr.PolicyViolation.Code {
		return strings.Fields(*message)[2]
	} else if code != 0 {
		return kerr.TypedErrorForCode(code).Message
	}
	return ""
}

// create wants the same outcomes with validate_only and without.
func (g *governed) create(req *kmsg.CreateTopicsRequest, want ...string) {
	g.Helper()
	for _, req.ValidateOnly = range []bool{true, false} {
		r := CreateTopics(g.view(), req)
		g.write(r.Records...)
		for i, t := range r.Response.(*kmsg.CreateTopicsResponse).Topics {
			if got := outcome(t.ErrorCode, t.ErrorMessage); got != want[i] {
				g.Fatalf("topic %s: got %q, want %q", t.Topic, got, want[i])
			}
		}
	}
}

func (g *governed) grow(topic string, count int32, want string) {
	g.Helper()
	_, manual := TopicChange{Name: topic, NumPartitions: &count}.Plan(g.view())
	r := CreatePartitions(g.view(), &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: count}}})
	g.write(r.Records...)
	t := r.Response.(*kmsg.CreatePartitionsResponse).Topics[0]
	if got := outcome(t.ErrorCode, t.ErrorMessage); got != want || len(manual.Records) != len(r.Records) {
		g.Fatalf("%d partitions for %s: got %q, want %q; over HTTP %v", count, topic, got, want, manual.Refusal)
	}
}

func TestLimitsHoldForNewTopicsAndPartitions(t *testing.T) {
	g := newGoverned(t, 3)
	g.create(creation("old 6 1"), "")
	g.change(PolicyChange{Set: map[string]string{"min.replication.factor": "2", "max.partitions.per.topic": "5", "max.partitions": "13"}})
	g.create(creation("old 9 1", "default -1 -1", "wide 6 2", "__consumer_offsets 50 1", "a 4 2", "b 4 2", "c 2 3"),
		"TOPIC_ALREADY_EXISTS", "min.replication.factor", "max.partitions.per.topic", "", "", "max.partitions", "")
	g.grow("old", 7, "min.replication.factor")
	g.grow("a", 6, "max.partitions.per.topic")
	g.grow("c", 4, "max.partitions")
	g.grow("__consumer_offsets", 60, "")
	g.grow("a", 5, "")
	assigned := creation("d -1 -1")
	assigned.Topics[0].ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{0}}}
	g.create(assigned, "min.replication.factor")
}

func TestLimitsNeitherRefuseNorCountTheTopicsOfBrokers(t *testing.T) {
	for _, topic := range []string{"__consumer_offsets", "__transaction_state", "__share_group_state", "__remote_log_metadata"} {
		g := newGoverned(t, 3,
			"min.replication.factor=2", "max.partitions.per.topic=5", "max.partitions=5", "max.partitions.per.broker=5")
		g.create(creation(topic+" 50 1"), "")
		g.create(creation("orders 5 3"), "")
		g.create(creation("__of_a_user 6 2"), "max.partitions.per.topic")
	}
}

func TestBrokerAtItsLimitRefusesNoTopicThatFitsElsewhere(t *testing.T) {
	g := newGoverned(t, 3, "max.partitions.per.broker=10")
	g.img = withTopic(g.img, "pinned", slices.Repeat([][]int32{{0}}, 9))
	g.create(creation("__transaction_state 30 3", "huge 11 2", "a 7 2", "b 7 1", "c 1 1"),
		"", "max.partitions.per.broker", "", "", "max.partitions.per.broker")
	for id := range int32(3) {
		if n, _ := g.img.NumReplicas(id); n != 40 {
			t.Errorf("broker %d has %d replicas", id, n)
		}
	}
}

func TestNewPartitionsAvoidFillingBrokersAsFarAsRacksAllow(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		racks := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "c"}), 1, 9).Draw(t, "racks")
		filling := rapid.MapOf(rapid.Int32Range(0, int32(len(racks)-1)), rapid.Just(true)).Draw(t, "filling")
		factor := rapid.IntRange(1, len(racks)).Draw(t, "factor")
		v := &View{Image: clusterOf(racks, nil), Rand: drawRand(t), Filling: filling}
		placed, refusal := v.place(nil, rapid.IntRange(1, 30).Draw(t, "partitions"), factor)
		if refusal != nil {
			t.Fatal(refusal)
		}
		v.avoidFullBrokers(placed, nil)
		checkPlacement(t, racks, nil, placed, factor)
		for _, replicas := range placed {
			for _, id := range replicas {
				for other, rack := range racks {
					if filling[id] && rack == racks[id] && !filling[int32(other)] && !slices.Contains(replicas, int32(other)) {
						t.Fatalf("%v has the filling broker %d instead of %d", replicas, id, other)
					}
				}
			}
		}
	})
	g := newGoverned(t, 4)
	g.filling = map[int32]bool{0: true}
	g.create(creation("a 6 2"), "")
	g.grow("a", 9, "")
	for id, want := range []int{0, 6, 6, 6} {
		if n, _ := g.img.NumReplicas(int32(id)); n < want-1 || n > min(want+1, 2*want) {
			t.Errorf("broker %d has %d replicas, want about %d", id, n, want)
		}
	}
}

func TestProtectedTopicIsDeletedNeitherByNameNorByID(t *testing.T) {
	g := newGoverned(t, 1)
	g.create(creation("billing-eu 1 1", "--yes 1 1", "billing 1 1"), "", "", "")
	g.change(PolicyChange{Protect: []string{"billing-*", "--yes", "billing-eu"}})
	remove := func(name string) (messages []string) {
		topic, _ := g.img.TopicByName(name)
		for _, req := range []*kmsg.DeleteTopicsRequest{
			{Version: 5, TopicNames: []string{name}}, {Version: 6, Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: topic.ID}}},
		} {
			r := DeleteTopics(g.view(), req)
			if out := r.Response.(*kmsg.DeleteTopicsResponse).Topics[0]; out.ErrorCode == kerr.PolicyViolation.Code && r.Records == nil {
				messages = append(messages, *out.ErrorMessage)
			}
		}
		return messages
	}
	for name, want := range map[string]string{"billing-eu": "`yakt protect billing-eu 'billing-*' --undo`", "--yes": "`yakt protect --undo -- --yes`"} {
		if got := remove(name); len(got) != 2 || !strings.Contains(got[1], want) {
			t.Errorf("the refusals for %s are %q", name, got)
		}
	}
	g.change(PolicyChange{Unprotect: []string{"billing-eu", "billing-*"}})
	if got := append(remove("billing"), remove("billing-eu")...); got != nil {
		t.Errorf("topics without protection are refused: %q", got)
	}
}

func TestWrongPolicyChangesNothing(t *testing.T) {
	g := newGoverned(t, 1)
	set := func(name, value string) PolicyChange {
		return PolicyChange{Set: map[string]string{"max.partitions": "5", name: value}, Protect: []string{"a"}}
	}
	for want, c := range map[string]PolicyChange{
		"use one of repair.after, relieve.above": set("repair", "30m"),
		"from 1s to 720h, such as 30m":           set("repair.after", "30"),
		"from 10% to 98%":                        set("relieve.above", "0.85"),
		"or off":                                 set("max.partitions.per.topic", "0"),
		"hold.until":                             set("hold.until", "1"),
		"up to 30 days":                          {Hold: "-1h"},
		"neither the name":                       {Protect: []string{"a", "b,c"}},
		"nor a pattern":                          {Unprotect: []string{""}},
		"At most 2000":                           {Protect: make([]string, 1e6)},
	} {
		before := g.img.EndOffset()
		if refusal := g.change(c); refusal == nil || !strings.Contains(refusal.Message, want) || g.img.EndOffset() != before {
			t.Errorf("want %q, got %v", want, refusal)
		}
	}
}

func TestPoliciesCanBeRemovedWhileAVoterDoesNotKnowThem(t *testing.T) {
	g, unknown := newGoverned(t, 1, "repair.after=1d"), &Refusal{}
	if r := ChangePolicies(g.view(), PolicyChange{Protect: []string{"a"}}, unknown); r.Refusal != unknown {
		t.Errorf("the result is %+v", r)
	}
	if r := ChangePolicies(g.view(), PolicyChange{Set: map[string]string{"repair.after": "off"}}, unknown); r.Records == nil {
		t.Errorf("the result is %+v", r)
	}
}

func TestHoldIsPossibleWhileAVoterDoesNotKnowPolicies(t *testing.T) {
	g := newGoverned(t, 3, "repair.after=30m")
	if r := ChangePolicies(g.view(), PolicyChange{Hold: "2h"}, errGoalsID); r.Refusal != nil {
		t.Error("the hold is refused")
	}
}

func TestRequestsForConfigsLiftNoProtection(t *testing.T) {
	g := newGoverned(t, 3)
	g.change(PolicyChange{Protect: []string{"orders"}})
	for _, name := range []string{stored.Resource, "+" + stored.Resource} {
		g.write(AlterConfigs(g.view(), &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: 4, ResourceName: name}}}).Records...)
		g.write(IncrementalAlterConfigs(g.view(), &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: 4, ResourceName: name,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "yakt.balance.policy.protect.orders", Op: 1}},
		}}}).Records...)
	}
	if goals.Protections(g.img) == nil {
		t.Error("the protection is gone")
	}
}

// BenchmarkLimits plans a topic in a cluster of 1,000 brokers and a million partitions.
func BenchmarkLimits(b *testing.B) {
	g := newGoverned(b, 1000)
	for i := range 100 {
		placed, _ := g.view().place(nil, 10_000, 3)
		g.img = withTopic(g.img, fmt.Sprint(i), placed)
	}
	for _, name := range []string{"off", "on"} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if r := CreateTopics(g.view(), creation("new 6 3")); r.Records == nil {
					b.Fatal(r.Response)
				}
			}
		})
		g.change(PolicyChange{Set: map[string]string{
			"min.replication.factor": "3", "max.partitions.per.topic": "100", "max.partitions.per.broker": "4000", "max.partitions": "2000000",
		}})
	}
}
