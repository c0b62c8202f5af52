package plan

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/rules/minisr"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/integration/harness/testenv"
	"yakt/records"
)

func TestSecondApplyWritesNothing(t *testing.T) {
	s := newApplyStory(t)
	if diff := s.must(shop()); len(diff.Changes) != 4 {
		t.Errorf("the first apply has %d changes, want 4", len(diff.Changes))
	}
	s.mustHave(shopObjects...)

	before := s.image.EndOffset()
	withoutPassword := shop()
	withoutPassword.Users = []UserSpec{userSpec("shop", "", "")}
	withoutOwner := shop()
	withoutOwner.Owner = ""
	for _, op := range []Apply{shop(), withoutPassword, withoutOwner} {
		if diff := s.must(op); len(diff.Changes) > 0 || diff.Unchanged != 4 || s.image.EndOffset() != before {
			t.Errorf("a repetition has the diff %+v, and %d records", diff, s.image.EndOffset()-before)
		}
	}
}

func TestOneRefusedObjectStopsTheWholeApply(t *testing.T) {
	s := newApplyStory(t)
	s.must(Apply{Topics: []TopicSpec{{Name: "wide", Partitions: 4}}})
	withTopic := func(specs ...TopicSpec) func(*Apply) {
		return func(op *Apply) { op.Topics = append(op.Topics, specs...) }
	}

	for _, mistake := range []struct {
		add  func(*Apply)
		err  *kerr.Error
		text string
	}{
		{withTopic(topicSpecs("bad retention.mss=1")...), kerr.InvalidConfig, "retention.mss"},
		{withTopic(topicSpecs("wide retention.ms=soon")...), kerr.InvalidConfig, "wide"},
		{withTopic(TopicSpec{Name: "bad", Factor: 7}), kerr.InvalidReplicationFactor, "bad"},
		{withTopic(TopicSpec{Name: "wide", Partitions: 2}), kerr.InvalidPartitions, "cannot shrink"},
		{withTopic(TopicSpec{Name: "huge", Partitions: 1 << 30}), kerr.PolicyViolation, "huge"},
		{withTopic(TopicSpec{Name: "wide", Partitions: 1 << 30}), kerr.PolicyViolation, "wide"},
		{withTopic(TopicSpec{Name: "orders"}), kerr.InvalidRequest, "more than once"},
		{withTopic(topicSpecs("a.b", "a_b")...), kerr.InvalidTopicException, "confuse"},
		{withTopic(TopicSpec{Name: image.MetadataTopic}), kerr.InvalidRequest, "metadata log"},
		{func(op *Apply) { op.Users = append(op.Users, userSpec("new", "", "")) }, kerr.UnacceptableCredential, "add its Secret"},
		{func(op *Apply) { op.Quotas[0].Quotas["no_such"] = 1 }, kerr.InvalidRequest, "no_such"},
		{func(op *Apply) { op.Principals[0].ACLs[0].ResourceName = "" }, kerr.InvalidRequest, "names no resource"},
		{func(op *Apply) { op.Owner = "a b" }, kerr.InvalidRequest, "name of an owner"},
		{func(op *Apply) { op.Owner, op.Prune = "", true }, kerr.InvalidRequest, "Only an owner"},
		{func(op *Apply) { op.Owner, op.TakeOver = "", true }, kerr.InvalidRequest, "Only an owner"},
	} {
		op := shop()
		mistake.add(&op)
		s.mustRefuse(applyAdmin, op, mistake.err, mistake.text)
	}
}

func TestApplyObeysThePoliciesForAllItsTopicsTogether(t *testing.T) {
	s := newApplyStory(t)
	s.write(goals.MaxPartitions.Record(3))
	s.must(Apply{Owner: "shop", Topics: topicSpecs("a", "b")})
	s.mustRefuse(applyAdmin, Apply{Owner: "shop", Topics: topicSpecs("a", "b", "c", "d")}, kerr.PolicyViolation, "The policy")
	s.must(Apply{Owner: "shop", Prune: true, Topics: topicSpecs("a", "c", "d")}) // The prune makes room.
}

func TestMutationQuotaLetsOneLargeApplyPass(t *testing.T) {
	s := newApplyStory(t)
	s.settings.MutationWindow = time.Second
	s.must(Apply{Quotas: []QuotaSpec{quotaSpec("admin", map[string]float64{MutationRate: 1})}})

	v := s.view()
	v.Caller.Principal = applyAdmin
	_, result := Apply{Topics: topicSpecs("a", "b", "c", "d")}.Plan(v)
	if result.Refusal != nil || result.Bucket == nil || result.Bucket.Tokens != -3 {
		t.Fatalf("got %v and the bucket %+v, want a debt of 3", result.Refusal, result.Bucket)
	}
	v.Mutations = map[string]MutationBucket{result.Bucket.Key: *result.Bucket}
	if _, result = (Apply{Topics: topicSpecs("e")}).Plan(v); result.Refusal == nil || result.Refusal.Err != kerr.ThrottlingQuotaExceeded {
		t.Errorf("an apply in debt gets %v", result.Refusal)
	}
}

func TestThrottlesAndHoldsAreNoDrift(t *testing.T) {
	s := newApplyStory(t)
	s.must(Apply{Owner: "shop", Topics: topicSpecs("orders")})
	topic, _ := s.image.TopicByName("orders")
	setConfig := func(name, value string) records.Record {
		return &records.Config{ResourceType: image.ConfigTopic, ResourceName: "orders", Name: name, Value: &value}
	}
	s.write(setConfig(goals.ListConfig, "0:2"), setConfig("min.insync.replicas", "1"), minisr.MarkHeld(topic.ID, 1))
	s.write(stored.Factors.Of(topic.ID).Set(3))

	moving := Apply{Owner: "shop", Topics: []TopicSpec{{Name: "orders", Factor: 3}}}
	if diff := s.must(moving); len(diff.Changes)+len(diff.Notes) > 0 {
		t.Errorf("a moving topic has the diff %+v", diff)
	}

	// The value of the hold becomes a choice if it is listed, and so outlasts the move.
	s.must(Apply{Owner: "shop", Topics: topicSpecs("orders min.insync.replicas=1 " + goals.ListConfig + "=")})
	s.mustHave("topic orders 1 map[min.insync.replicas:1]")
	if throttled := goals.Throttled(s.image, "orders"); len(throttled) != 1 {
		t.Errorf("the throttle is now %v", throttled)
	}
}

func TestListedFactorEndsTheAutomaticOne(t *testing.T) {
	s := newApplyStory(t)
	op := Apply{Topics: []TopicSpec{{Name: "orders", Factor: 1}}}
	s.must(op)
	topic, _ := s.image.TopicByName("orders")
	s.write(stored.AutoFactor{Replicas: 1}.Record(topic.ID))
	if diff := s.must(op); len(diff.Changes) != 1 || diff.Changes[0].Factor != 1 {
		t.Errorf("got %+v, want the goal of one replica", diff.Changes)
	}
}

func TestFingerprintFollowsOnlyItsObjects(t *testing.T) {
	changed := shop()
	changed.Topics[0].Partitions = 3
	changed.Prune = true
	rotate := UserChange{Name: "shop", Set: userSpec("shop", "other salt", "secret").Salted}

	for name, test := range map[string]struct {
		meanwhile Operation
		refused   bool
	}{
		"another topic":        {Apply{Topics: topicSpecs("other")}, false},
		"another principal":    {Apply{Principals: []PrincipalSpec{grants("User:bob", access.Topic("orders"), access.Read)}}, false},
		"an unlisted config":   {TopicChange{Name: "orders", Configs: map[string]*string{"flush.ms": new("5")}}, true},
		"partitions":           {TopicChange{Name: "orders", NumPartitions: new(int32(2))}, true},
		"a password":           {rotate, true},
		"an ACL":               {Apply{Principals: []PrincipalSpec{grants("User:shop", access.Topic("orders"), access.Write)}}, true},
		"a quota":              {Apply{Owner: "shop", Quotas: []QuotaSpec{quotaSpec("shop", map[string]float64{"producer_byte_rate": 1})}}, true},
		"more topics to prune": {Apply{Owner: "shop", Topics: topicSpecs("new")}, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newApplyStory(t)
			s.must(shop())
			s.allow("User:reviewer", access.Cluster, access.Describe, access.DescribeConfigs)
			s.allow("User:reviewer", access.Topic("*"), access.Describe, access.DescribeConfigs)
			review := changed
			review.ComparesOnly = true
			review.Users = []UserSpec{userSpec("shop", "", "")}

			op := changed
			op.Fingerprint = s.as("User:reviewer", review).Diff.Fingerprint
			s.must(test.meanwhile)
			if test.refused {
				s.mustRefuse(applyAdmin, op, kerr.InvalidUpdateVersion, "new diff")
				return
			}
			op.Topics = []TopicSpec{{Name: "orders", Partitions: 4, Configs: changed.Topics[0].Configs}}
			s.mustRefuse(applyAdmin, op, kerr.InvalidUpdateVersion, "new diff")
			op.Topics = changed.Topics
			s.must(op)
		})
	}
}

func TestPlanOfAnApplyThatWasMadeHoldsOnlyForTheSameRequest(t *testing.T) {
	for name, change := range map[string]func(*Apply){
		"no prune":          func(op *Apply) { op.Prune = false },
		"a take-over":       func(op *Apply) { op.TakeOver = true },
		"no owner":          func(op *Apply) { op.Owner, op.Prune = "", false },
		"no objects":        func(op *Apply) { *op = Apply{Owner: op.Owner, Prune: true, Fingerprint: op.Fingerprint} },
		"default of a size": func(op *Apply) { op.Topics[0].Partitions = 0 },
	} {
		t.Run(name, func(t *testing.T) {
			s := newApplyStory(t)
			op := shop()
			op.Prune, op.Topics[0].Partitions = true, 2
			review := op
			review.ComparesOnly = true
			op.Fingerprint = s.as(applyAdmin, review).Diff.Fingerprint
			s.must(op)
			s.must(op)

			change(&op)
			s.mustRefuse(applyAdmin, op, kerr.InvalidUpdateVersion, "new diff")
		})
	}
}

func TestDigestOfARequestCoversEachKindOfObject(t *testing.T) {
	for name, change := range map[string]func(*Apply){
		"a factor":    func(op *Apply) { op.Topics[0].Factor = 2 },
		"a config":    func(op *Apply) { op.Topics[0].Configs = map[string]string{"flush.ms": "5"} },
		"a mechanism": func(op *Apply) { op.Users[0].Mechanisms = nil },
		"an ACL":      func(op *Apply) { op.Principals[0].ACLs[0].Host = "10.0.0.1" },
		"a quota":     func(op *Apply) { op.Quotas[0].Quotas = map[string]float64{"producer_byte_rate": 7} },
	} {
		op := shop()
		change(&op)
		if op.digest("c") == shop().digest("c") {
			t.Errorf("the digest ignores %s", name)
		}
	}
}

func TestApplyNeedsThePermissionOfEachChange(t *testing.T) {
	const reader = "User:reader"
	s := newApplyStory(t)
	s.must(shop())
	s.must(Apply{Topics: topicSpecs("free")})
	s.allow(reader, access.Cluster, access.Describe, access.DescribeConfigs)
	s.allow(reader, access.Topic("*"), access.Describe, access.DescribeConfigs)
	orders := func(spec TopicSpec) []TopicSpec {
		spec.Name = "orders"
		return []TopicSpec{spec}
	}
	listedConfigs := shop().Topics[0].Configs

	for _, test := range []struct {
		op   Apply
		text string
	}{
		{Apply{Topics: topicSpecs("new")}, "CREATE on"},
		{Apply{Owner: "shop", Topics: topicSpecs("orders retention.ms=1")}, "ALTER_CONFIGS on"},
		{Apply{Owner: "shop", Topics: orders(TopicSpec{Partitions: 2, Configs: listedConfigs})}, "ALTER on"},
		{Apply{Owner: "shop", Topics: orders(TopicSpec{Unmanaged: true})}, "ALTER_CONFIGS on"},
		{Apply{Owner: "pay", Topics: topicSpecs("free")}, "ALTER_CONFIGS on"},
		{Apply{Owner: "pay", TakeOver: true, Topics: shop().Topics}, "ALTER_CONFIGS on"},
		{Apply{Owner: "shop", Prune: true, Principals: shop().Principals}, "DELETE on"},
		{Apply{Users: []UserSpec{userSpec("new", "salt", "secret")}}, "ALTER on"},
		{Apply{Owner: "pay", TakeOver: true, Users: []UserSpec{userSpec("shop", "", "")}}, "ALTER on"},
		{Apply{Principals: []PrincipalSpec{grants(reader, access.Cluster, access.All)}}, "ALTER on"},
		{Apply{Owner: "pay", Principals: shop().Principals}, "ALTER on"},
		{Apply{Quotas: []QuotaSpec{quotaSpec("bob", map[string]float64{"producer_byte_rate": 1})}}, "ALTER_CONFIGS on"},
	} {
		before := s.image.EndOffset()
		if refusal := s.as(reader, test.op).Refusal; refusal == nil || !strings.Contains(refusal.Message, test.text) {
			t.Errorf("%+v: got %v, want a lack of %s", test.op, refusal, test.text)
		}
		test.op.ComparesOnly = true
		if response := s.as(reader, test.op); response.Refusal != nil || len(response.Diff.Changes) == 0 {
			t.Errorf("%+v: got %v, want changes", test.op, response.Refusal)
		}
		if s.image.EndOffset() != before {
			t.Fatalf("%+v has written records", test.op)
		}
	}
}

// A caller learns nothing hidden if its answers are the same in two clusters that differ only in hidden things.
func TestDiffIsTheSameWhateverIsHidden(t *testing.T) {
	const caller = "User:restricted"
	answers := func(withHidden bool, permissions ...access.Operation) (all []string) {
		s := newApplyStory(t)
		s.settings.Properties[configs.PropertyExtraTopicConfigs] = "plugin.secret:string"
		secret := map[bool]string{false: "guess", true: "other"}[withHidden]
		s.must(Apply{Owner: "shop", Topics: topicSpecs("own plugin.secret="+secret, "partly"), Users: []UserSpec{userSpec("shop", "salt", secret)}})
		s.allow(caller, access.Topic("own"), access.Describe, access.DescribeConfigs)
		s.allow(caller, access.Topic("partly"), access.Describe)
		s.allow(caller, access.Topic("a.b"), access.Describe)
		s.allow(caller, access.Cluster, permissions...)
		if withHidden {
			s.must(Apply{
				Owner:  "shop",
				Topics: topicSpecs("hidden", "a_b", "partly flush.ms=1"),
				Quotas: []QuotaSpec{quotaSpec("hidden", map[string]float64{"producer_byte_rate": 1})},
			})
		}
		if withHidden && len(permissions) == 0 {
			s.must(Apply{Owner: "shop", Users: []UserSpec{userSpec("hidden", "s", "p")}, Principals: shop().Principals})
			s.write(goals.MaxPartitions.Record(1))
		}

		for _, op := range []Apply{
			{Topics: topicSpecs("hidden")},
			{Topics: topicSpecs("partly flush.ms=1")},
			{Topics: topicSpecs("a.b")},
			{Topics: topicSpecs("own plugin.secret=guess")},
			{Owner: "shop", Topics: topicSpecs("own plugin.secret=guess")},
			{Owner: "shop", Prune: true, Topics: topicSpecs("a.b")},
			{Users: []UserSpec{userSpec("shop", "salt", "guess")}},
			{Quotas: []QuotaSpec{quotaSpec("hidden", map[string]float64{"producer_byte_rate": 1})}},
			{Owner: "shop", Quotas: []QuotaSpec{quotaSpec("hidden", nil)}},
			{Principals: []PrincipalSpec{{Principal: "User:shop"}}},
		} {
			for _, op.ComparesOnly = range []bool{true, false} {
				response := s.as(caller, op)
				answer := fmt.Sprint(response.Refusal)
				if d := response.Diff; d != nil {
					answer += fmt.Sprint(d.Fingerprint, len(d.Changes), d.Unchanged, d.Notes, d.NumRefused, d.OwnedTopics)
				}
				all = append(all, answer)
			}
		}
		return all
	}

	for _, permissions := range [][]access.Operation{nil, {access.Describe}} {
		without, with := answers(false, permissions...), answers(true, permissions...)
		for i := range with {
			if with[i] != without[i] {
				t.Errorf("with %v on the cluster, request %d gets\n%s\nor\n%s", permissions, i/2, without[i], with[i])
			}
		}
	}
}

func TestPasswordIsReplacedOnlyIfItDiffers(t *testing.T) {
	s := newApplyStory(t)
	s.must(shop())
	before, _ := s.image.ScramCredential("shop", image.ScramSHA512)
	diff := s.must(Apply{Owner: "shop", Users: []UserSpec{userSpec("shop", "salt", "other")}})
	after, _ := s.image.ScramCredential("shop", image.ScramSHA512)
	if len(diff.Changes) != 1 || slices.Equal(before.StoredKey, after.StoredKey) {
		t.Errorf("another password has the changes %+v", diff.Changes)
	}
}

func TestApplyDoesNotReplaceAllUsersOfAMechanism(t *testing.T) {
	s := newApplyStory(t)
	s.must(Apply{Owner: "shop", Users: []UserSpec{userSpec("old", "s", "p")}})
	replacement := Apply{Owner: "shop", Prune: true, Topics: topicSpecs("t"), Users: []UserSpec{userSpec("new", "s", "p")}}
	s.mustRefuse(applyAdmin, replacement, kerr.PolicyViolation, "without --prune first")

	// The remedy works. The writer finds the credentials at the beginning, and must not split the operation.
	for _, replacement.Prune = range []bool{false, true} {
		replacement.Topics[0].Partitions++
		v := s.view()
		v.Caller.Principal = applyAdmin
		_, result := replacement.Plan(v)
		if mechanismIn(result.Records[0]) != image.ScramSHA512 || !result.Indivisible {
			t.Errorf("the first record is %v, and indivisible is %v", result.Records[0], result.Indivisible)
		}
		s.must(replacement)
	}
	s.mustHave("topic t 2 map[]", "user new 2 s")
}

func TestNoMomentOfAnACLChangeAllowsMoreOrLess(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(), 0))
	principals := []string{"User:a", "User:b", access.AnyPrincipal}
	randomACLs := func() (specs []PrincipalSpec) {
		for _, principal := range principals {
			spec := PrincipalSpec{Principal: principal}
			for range random.IntN(4) {
				topic := access.Topic([]string{"t", "tt", "*"}[random.IntN(3)])
				acl := grants(principal, topic, []access.Operation{access.Read, access.Write, access.All}[random.IntN(3)]).ACLs[0]
				if random.IntN(3) == 0 {
					acl.PermissionType = kmsg.ACLPermissionTypeDeny
				}
				if random.IntN(3) == 0 {
					acl.ResourcePatternType = kmsg.ACLResourcePatternTypePrefixed
				}
				spec.ACLs = append(spec.ACLs, acl)
			}
			specs = append(specs, spec)
		}
		return specs
	}

	s := newApplyStory(t)
	for range 100 {
		s.checkMoments(Apply{Owner: "shop", Principals: randomACLs()})
	}
}

func TestGrantForEverybodyKeepsAnOpenResourceOpen(t *testing.T) {
	s := newApplyStory(t)
	s.settings.Authorizer, _ = access.New(applyAdmin, "true")
	open := []PrincipalSpec{grants("Group:a", access.Topic("t"), access.Read), grants(access.AnyPrincipal, access.Topic("t"), access.All)}
	for _, principals := range [][]PrincipalSpec{open, {{Principal: "Group:a"}, {Principal: access.AnyPrincipal}}} {
		s.checkMoments(Apply{Owner: "shop", Principals: principals})
	}
}

// checkMoments runs an apply, and replays its records one by one, as a broker does. Where the states before and after agree,
// each moment must agree too.
func (s applyStory) checkMoments(op Apply) {
	t, authorizer, before := s.tb, s.settings.Authorizer, s.image
	t.Helper()
	recs := s.do(func(v *View) Result {
		v.Caller.Principal = applyAdmin
		_, result := op.Plan(v)
		return result
	}).Records
	after := s.image
	for i := range recs {
		moment := before.With(recs[:i])
		for _, caller := range []access.Caller{{Principal: "User:a"}, {Principal: "User:b"}, {Principal: "User:c"}} {
			for _, topic := range []access.Resource{access.Topic("t"), access.Topic("tt"), access.Topic("u")} {
				for _, op := range []access.Operation{access.Read, access.Write, access.Describe} {
					allowed := func(img *image.Image) bool { return authorizer.Allowed(img, caller, op, topic) }
					if allowed(before) == allowed(after) && allowed(moment) != allowed(before) {
						t.Fatalf("after %d of %d records, %v on %v for %s is allowed: %v", i, len(recs), op, topic, caller.Principal, allowed(moment))
					}
				}
			}
		}
	}
}
