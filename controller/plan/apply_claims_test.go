package plan

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
)

// pruneAll is an apply of the owner shop that lists none of its objects.
func pruneAll() Apply {
	return Apply{Owner: "shop", Prune: true, Principals: []PrincipalSpec{{Principal: "User:nobody"}}}
}

func TestApplyRemovesOnlyWhatItsOwnerHasListed(t *testing.T) {
	s := newApplyStory(t)
	s.must(shop())
	s.must(TopicChange{Name: "orders", Configs: map[string]*string{"flush.ms": new("5")}})
	s.allow("User:shop", access.Topic("orders"), access.Write)
	byHand(s, AlterClientQuotas, quotaRequest("consumer_byte_rate", false))

	emptied := Apply{Topics: topicSpecs("orders"), Principals: []PrincipalSpec{{Principal: "User:shop"}}, Quotas: []QuotaSpec{quotaSpec("shop", nil)}}
	if diff := s.must(emptied); len(diff.Changes) > 0 {
		t.Errorf("without an owner, the changes are %+v", diff.Changes)
	}

	emptied.Owner = "shop"
	diff := s.must(emptied)
	s.mustHave("topic orders 1 map[flush.ms:5]", "user shop 2 salt", "acl User:shop WRITE orders", "quota shop map[consumer_byte_rate:7]")
	if len(diff.Notes) != 4 {
		t.Errorf("the notes are %+v, want one for each object that stays", diff.Notes)
	}
}

// quotaRequest sets a quota of the user shop to 7, or removes it.
func quotaRequest(key string, remove bool) *kmsg.AlterClientQuotasRequest {
	return &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: image.QuotaUser, Name: new("shop")}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: key, Value: 7, Remove: remove}},
	}}}
}

func TestListingAValueThatIsSetAlreadyMakesItTheOwners(t *testing.T) {
	s := newApplyStory(t)
	s.must(Apply{Owner: "shop", Topics: topicSpecs("orders")})
	s.must(TopicChange{Name: "orders", Configs: map[string]*string{"flush.ms": new("5")}})
	s.must(Apply{Owner: "shop", Topics: topicSpecs("orders flush.ms=5")})
	s.must(Apply{Owner: "shop", Topics: topicSpecs("orders")})
	s.mustHave("topic orders 1 map[]")

	// The claim also ends if the value has gone before the owner drops it.
	s.must(Apply{Owner: "shop", Topics: topicSpecs("orders flush.ms=5")})
	s.must(TopicChange{Name: "orders", Configs: map[string]*string{"flush.ms": nil}})
	s.must(Apply{Owner: "shop", Topics: topicSpecs("orders")})
	s.must(TopicChange{Name: "orders", Configs: map[string]*string{"flush.ms": new("6")}})
	s.must(Apply{Owner: "shop", Topics: topicSpecs("orders")})
	s.mustHave("topic orders 1 map[flush.ms:6]")
}

func TestOnlyAPruneWithObjectsDeletes(t *testing.T) {
	s := newApplyStory(t)
	s.must(shop())
	s.must(Apply{Owner: "pay", Topics: topicSpecs("pay"), Users: []UserSpec{userSpec("pay", "s", "p")}})
	s.must(Apply{Topics: topicSpecs("orders-changelog"), Quotas: []QuotaSpec{quotaSpec("bob", map[string]float64{"request_percentage": 5})}})
	others := []string{"topic pay 1 map[]", "user pay 2 s", "topic orders-changelog 1 map[]", "quota bob map[request_percentage:5]"}

	s.must(Apply{Owner: "shop", Prune: true})
	s.must(Apply{Owner: "shop", Topics: topicSpecs("more")})
	s.mustHave(append(append(others, "topic more 1 map[]"), shopObjects...)...)

	// The user also loses a password that the owner has not listed, with which it could still log in.
	other := userSpec("shop", "s", "p").Salted
	other[0].Mechanism = image.ScramSHA256
	s.must(UserChange{Name: "shop", Set: other})
	if diff := s.must(pruneAll()); diff.OwnedTopics != 2 {
		t.Errorf("the owner had %d topics, want 2", diff.OwnedTopics)
	}
	s.mustHave(others...)

	s.must(Apply{Owner: "pay", Prune: true, Principals: pruneAll().Principals})
	if stored.ClaimPages.Any(s.image) {
		t.Error("claims remain without objects")
	}
}

func TestPruneSparesProtectedInternalAndHiddenTopics(t *testing.T) {
	s := newApplyStory(t)
	s.must(Apply{Owner: "shop", Topics: topicSpecs("protected", image.OffsetsTopic, image.RemoteLogTopic, "plain")})
	s.write(goals.Protect("prot*", true))
	s.must(pruneAll())
	spared := []string{"topic protected 1 map[]", "topic __consumer_offsets 1 map[]", "topic __remote_log_metadata 1 map[]"}
	s.mustHave(spared...)

	s.write(goals.Protect("prot*", false))
	s.allow("User:ci", access.Topic("own"), access.All)
	if refusal := s.as("User:ci", Apply{Owner: "shop", Prune: true, Topics: topicSpecs("own")}).Refusal; refusal != nil {
		t.Fatal(refusal)
	}
	if owner := s.ownerOf("protected"); owner != "shop" {
		t.Errorf("a topic that the caller may not describe has the owner %q", owner)
	}
}

func TestDroppedMechanismStaysUntilAPrune(t *testing.T) {
	s := newApplyStory(t)
	both := userSpec("shop", "s", "p")
	both.Mechanisms = scramMechanisms
	both.Salted = append(both.Salted, both.Salted[0])
	both.Salted[1].Mechanism = image.ScramSHA256
	s.must(Apply{Owner: "shop", Users: []UserSpec{both}})

	one := Apply{Owner: "shop", Topics: topicSpecs("t"), Users: []UserSpec{userSpec("shop", "", "")}}
	s.must(one)
	s.mustHave("topic t 1 map[]", "user shop 1 s", "user shop 2 s")
	one.Prune = true
	s.must(one)
	s.must(UserChange{Name: "shop", Set: both.Salted[1:]})
	s.must(one)
	s.mustHave("topic t 1 map[]", "user shop 1 s", "user shop 2 s")
}

func TestAnotherOwnersObjectNeedsATakeOver(t *testing.T) {
	s := newApplyStory(t)
	s.must(shop())
	for _, op := range []Apply{{Topics: shop().Topics}, {Users: shop().Users}, {Quotas: shop().Quotas}} {
		op.Owner = "pay"
		s.mustRefuse(applyAdmin, op, kerr.PolicyViolation, "owner shop")
	}
	for _, op := range []Apply{
		{Topics: topicSpecs("orders flush.ms=1")},
		{Users: []UserSpec{userSpec("shop", "salt", "other")}},
		{Quotas: []QuotaSpec{quotaSpec("shop", map[string]float64{"consumer_byte_rate": 1})}},
	} {
		s.mustRefuse(applyAdmin, op, kerr.PolicyViolation, "owner shop")
	}

	takeOver := shop()
	takeOver.Owner, takeOver.TakeOver = "pay", true
	s.must(takeOver)
	s.must(pruneAll())
	s.mustHave(shopObjects...)
	s.mustRefuse(applyAdmin, shop(), kerr.PolicyViolation, "owner pay")

	s.must(Apply{Owner: "pay", Prune: true, Principals: pruneAll().Principals})
	s.mustHave()
}

func TestOnlyTheAdoptionOfADifferentObjectIsMarked(t *testing.T) {
	s := newApplyStory(t)
	s.must(Apply{Topics: topicSpecs("same", "differs")})
	changes := s.must(Apply{Owner: "shop", Topics: topicSpecs("differs flush.ms=1", "new flush.ms=1", "same")}).Changes
	if len(changes) != 3 || !changes[0].AdoptsDifferent || changes[1].AdoptsDifferent || changes[2].AdoptsDifferent {
		t.Errorf("the changes are %+v", changes)
	}
	if changes = s.must(Apply{Owner: "shop", Topics: topicSpecs("differs flush.ms=2")}).Changes; changes[0].AdoptsDifferent {
		t.Error("the owner's own topic counts as adopted")
	}
}

func TestDeletionByAnyToolEndsTheOwnership(t *testing.T) {
	for name, deleteUser := range map[string]func(applyStory){
		"over HTTP": func(s applyStory) { s.must(UserChange{Name: "shop", Delete: scramMechanisms}) },
		"with Kafka's request": func(s applyStory) {
			deletions := []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "shop", Mechanism: image.ScramSHA512}}
			byHand(s, AlterUserScramCredentials, &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: deletions})
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newApplyStory(t)
			s.must(shop())
			deleteUser(s)
			byHand(s, DeleteTopics, &kmsg.DeleteTopicsRequest{TopicNames: []string{"orders"}})
			byHand(s, AlterClientQuotas, quotaRequest("producer_byte_rate", true))
			byHand(s, DeleteACLs, &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
				ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
				Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
			}}})

			again := shop()
			again.Owner = ""
			s.must(again)
			s.must(pruneAll())
			s.mustHave(shopObjects...)
		})
	}
}

func TestPartialDeletionByHandKeepsTheOwnership(t *testing.T) {
	s := newApplyStory(t)
	s.must(shop())
	other := userSpec("shop", "s", "p").Salted
	other[0].Mechanism = image.ScramSHA256
	s.must(UserChange{Name: "shop", Set: other})
	s.must(UserChange{Name: "shop", Delete: []int8{image.ScramSHA256}})
	byHand(s, AlterClientQuotas, quotaRequest("consumer_byte_rate", false))
	byHand(s, AlterClientQuotas, quotaRequest("consumer_byte_rate", true))
	s.must(pruneAll())
	s.mustHave()
}

func TestUnmanagedObjectsAreReleasedUnchanged(t *testing.T) {
	s := newApplyStory(t)
	s.must(shop())
	release := shop()
	release.Prune = true
	release.Topics = []TopicSpec{{Name: "orders", Partitions: 9, Unmanaged: true}, {Name: "missing", Unmanaged: true}}
	release.Users[0].Unmanaged, release.Principals[0].Unmanaged, release.Quotas[0].Unmanaged = true, true, true

	release.Owner = "pay"
	s.must(release)
	if owner := s.ownerOf("orders"); owner != "shop" {
		t.Errorf("after another owner's annotation, the owner is %q", owner)
	}
	release.Owner = "shop"
	s.must(release)
	s.must(pruneAll())
	s.mustHave(shopObjects...)
}

func TestSharedACLStaysUntilBothOwnersDropIt(t *testing.T) {
	s := newApplyStory(t)
	s.must(Apply{Owner: "shop", Principals: shop().Principals})
	s.must(Apply{Owner: "pay", Principals: shop().Principals})
	dropped := []PrincipalSpec{{Principal: "User:shop"}}
	s.must(Apply{Owner: "shop", Principals: dropped})
	s.mustHave("acl User:shop READ orders")
	s.must(Apply{Owner: "pay", Principals: dropped})
	s.mustHave()
}
