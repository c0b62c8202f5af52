package plan

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

const applyAdmin = "User:admin"

// applyStory is a story with three brokers and an authorizer.
type applyStory struct{ *story }

func newApplyStory(t *testing.T) applyStory {
	s := newStory(t)
	s.startBrokers(3)
	s.settings.Authorizer, _ = access.New(applyAdmin, "")
	return applyStory{s}
}

// as runs an operation for a principal, and writes its records.
func (s applyStory) as(principal string, op Operation) (response ManualResponse) {
	s.tb.Helper()
	s.do(func(v *View) (result Result) {
		v.Caller.Principal = principal
		response, result = op.Plan(v)
		if response.Refusal != nil && len(result.Records) > 0 {
			s.tb.Fatalf("the refusal %v has records", response.Refusal)
		}
		return result
	})
	return response
}

// must runs an operation for a super user, and returns its diff, if any.
func (s applyStory) must(op Operation) *Diff {
	s.tb.Helper()
	response := s.as(applyAdmin, op)
	if response.Refusal != nil {
		s.tb.Fatal(response.Refusal)
	}
	return response.Diff
}

// mustRefuse checks that an operation is refused with an error and a text, and writes nothing.
func (s applyStory) mustRefuse(principal string, op Operation, err *kerr.Error, text string) {
	s.tb.Helper()
	before := s.image.EndOffset()
	refusal := s.as(principal, op).Refusal
	if refusal == nil || refusal.Err != err || !strings.Contains(refusal.Message, text) || s.image.EndOffset() != before {
		s.tb.Errorf("got %v and %d records, want %s with %q", refusal, s.image.EndOffset()-before, err.Message, text)
	}
}

// byHand runs a request of Kafka's protocol for a super user.
func byHand[R any](s applyStory, plan func(*View, R) Result, req R) {
	s.tb.Helper()
	result := s.do(func(v *View) Result {
		v.Caller.Principal = applyAdmin
		return plan(v, req)
	})
	if len(result.Records) == 0 {
		s.tb.Fatalf("the request changes nothing: %+v", result.Response)
	}
}

// objects returns a line for each topic, credential, quota and ACL, sorted.
func (s applyStory) objects() (lines []string) {
	for t := range s.image.Topics() {
		lines = append(lines, fmt.Sprintf("topic %s %d %v", t.Name, t.NumPartitions(), report.ChosenConfigs(s.image, t)))
	}
	for c := range s.image.ScramCredentials() {
		lines = append(lines, fmt.Sprintf("user %s %d %s", c.User, c.Mechanism, string(c.Salt)))
	}
	for q := range s.image.Quotas() {
		lines = append(lines, fmt.Sprintf("quota %s %v", *q.Entity[0].Name, quotaValues(q)))
	}
	for acl := range s.image.ACLs() {
		lines = append(lines, fmt.Sprintf("acl %s %v %s", acl.Principal, access.Operation(acl.Operation), acl.ResourceName))
	}
	slices.Sort(lines)
	return lines
}

func (s applyStory) mustHave(want ...string) {
	s.tb.Helper()
	slices.Sort(want)
	if got := s.objects(); !slices.Equal(got, want) {
		s.tb.Errorf("the cluster has\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func (s applyStory) ownerOf(topic string) string {
	t, _ := s.image.TopicByName(topic)
	return report.OwnerOf(s.image, t)
}

// topicSpecs returns topics that are given as a name, followed by configs such as "flush.ms=1".
func topicSpecs(texts ...string) (specs []TopicSpec) {
	for _, text := range texts {
		words := strings.Fields(text)
		spec := TopicSpec{Name: words[0], Configs: map[string]string{}}
		for _, config := range words[1:] {
			name, value, _ := strings.Cut(config, "=")
			spec.Configs[name] = value
		}
		specs = append(specs, spec)
	}
	return specs
}

// userSpec returns a user of SCRAM-SHA-512. Without a salt it has no password.
func userSpec(name, salt, password string) UserSpec {
	spec := UserSpec{Name: name, Mechanisms: []int8{image.ScramSHA512}}
	if salt != "" {
		spec.Salted = []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			{Mechanism: image.ScramSHA512, Iterations: MinScramIterations, Salt: []byte(salt), SaltedPassword: []byte(password)},
		}
	}
	return spec
}

func quotaSpec(user string, quotas map[string]float64) QuotaSpec {
	return QuotaSpec{Entity: []records.QuotaEntity{{Type: image.QuotaUser, Name: &user}}, Quotas: quotas}
}

// grants returns a principal that is allowed some operations on a resource.
func grants(principal string, on access.Resource, operations ...access.Operation) PrincipalSpec {
	spec := PrincipalSpec{Principal: principal}
	for _, op := range operations {
		spec.ACLs = append(spec.ACLs, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceType(on.Type), ResourceName: on.Name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: principal, Host: "*", Operation: kmsg.ACLOperation(op), PermissionType: kmsg.ACLPermissionTypeAllow,
		})
	}
	return spec
}

// allow gives a principal some permissions, without an owner.
func (s applyStory) allow(principal string, on access.Resource, operations ...access.Operation) {
	s.tb.Helper()
	s.must(Apply{Principals: []PrincipalSpec{grants(principal, on, operations...)}})
}

// shop returns an apply with one object of each kind.
func shop() Apply {
	return Apply{
		Owner:      "shop",
		Topics:     topicSpecs("orders retention.ms=1000"),
		Users:      []UserSpec{userSpec("shop", "salt", "secret")},
		Principals: []PrincipalSpec{grants("User:shop", access.Topic("orders"), access.Read)},
		Quotas:     []QuotaSpec{quotaSpec("shop", map[string]float64{"producer_byte_rate": 5000})},
	}
}

var shopObjects = []string{
	"topic orders 1 map[retention.ms:1000]", "user shop 2 salt", "acl User:shop READ orders", "quota shop map[producer_byte_rate:5000]",
}
