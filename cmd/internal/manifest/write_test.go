package manifest

import (
	"reflect"
	"regexp"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"yakt/controller/access"
	"yakt/httpapi/api"
)

func written(t testing.TB, objects api.Objects, wholeUsers bool) string {
	var out strings.Builder
	if err := Write(&out, objects, wholeUsers); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestStrimzisKindsArePreferred(t *testing.T) {
	const want = `---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: orders
spec:
  partitions: 2
  config:
    cleanup.policy: compact,delete
    retention.ms: 1000
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata:
  name: shop
spec:
  authentication:
    type: tls-external
  authorization:
    type: simple
    acls:
      - resource:
          type: cluster
        operations: [Describe, Create]
  quotas:
    producerByteRate: 104857600
`
	if got := written(t, mustRead(t, want).Objects, true); got != want {
		t.Errorf("got\n%s", got)
	}
}

func TestWhatStrimziWouldRefuseGetsTheOwnKind(t *testing.T) {
	for _, spec := range []string{
		"user: Alice", "user: 'CN=a,O=b'", "user: a, authentication: {mechanisms: [SCRAM-SHA-256]}",
		"user: CN=a, authentication: {mechanisms: [SCRAM-SHA-512]}", "user: CN=" + strings.Repeat("a", 65),
		"user: a, quotas: {requestPercentage: 0.5}", "user: a, quotas: {producerByteRate: 3000000000}",
		"user: a, acls: [{resource: {type: user, name: b}, operations: [All]}]",
		"user: a, acls: [{resource: {type: transactionalId, name: b}, operations: [TwoPhaseCommit]}]",
		"user: a, acls: [{resource: {type: cluster, patternType: prefix}, operations: [All]}]",
	} {
		objects := mustRead(t, client(spec)).Objects
		out := written(t, objects, true)
		if !strings.Contains(out, "kind: "+kindClient) || !reflect.DeepEqual(mustRead(t, out).Objects, objects) {
			t.Errorf("%s is written as\n%s", spec, out)
		}
	}
}

func TestMetadataNamesAreValidAndUnique(t *testing.T) {
	objects := mustRead(t, user("a", "")+documentOf(kindUser, "b", "")+client("user: CN=a")).Objects
	for _, name := range []string{"A_b", "a_B", "_", names{}.derive("A_b"), strings.Repeat("A", 249)} {
		objects.Topics = append(objects.Topics, api.TopicSpec{Name: name})
	}

	out := written(t, objects, true)
	mustRead(t, out) // It refuses a repeated name.
	found := regexp.MustCompile(`(?m)^  name: (.*)$`).FindAllStringSubmatch(out, -1)
	for _, match := range found {
		if !isKubernetesName(strings.Trim(match[1], `'"`)) {
			t.Errorf("Kubernetes would refuse the name %s", match[1])
		}
	}
	if len(found) != 8 {
		t.Errorf("want 8 objects, got\n%s", out)
	}
}

func TestAnyTextIsReadBack(t *testing.T) {
	pieces := rapid.OneOf(rapid.StringN(1, 3, -1), rapid.SampledFrom([]string{
		"null", "~", "no", "0755", "1e3", "<<", "${a}", "{{a}}", "\n---\n", " ", "#", ": ", "*", "\ufffd", "\ufeff", "\u202e", "\u0085", "\u2028",
	}))
	rapid.Check(t, func(r *rapid.T) {
		name := strings.Join(rapid.SliceOfN(pieces, 1, 3).Draw(r, "name"), "")
		objects := api.Objects{
			Topics: []api.TopicSpec{{Name: "t", Configs: map[string]string{"a": name}}},
			Principals: []api.PrincipalSpec{{Principal: name, ACLs: []api.ACLSpec{
				{ResourceType: "GROUP", ResourceName: name, PatternType: literal, Host: name, Operation: "READ", PermissionType: allow},
			}}},
			Quotas: []api.QuotaSpec{{
				Entity: api.Entity{ClientID: &name},
				Quotas: map[string]float64{"request_percentage": rapid.Float64Min(0).Draw(r, "quota")},
			}},
		}
		out := written(t, objects, false)
		all := decodeFiles([]file{{"f", out}})
		if got := all.join().Objects; len(all.mistakes) > 0 || !reflect.DeepEqual(got, objects) || strings.Contains(out, "\u202e") {
			r.Fatalf("got %+v and %v from\n%s", got, all.mistakes, out)
		}
	})
}

func TestFormatHasAWordForEachOperationAndResource(t *testing.T) {
	for op := access.All; op.Valid(); op++ {
		if operations.toKafka(operations.toWord(op.String())) != op.String() {
			t.Errorf("the format lacks the operation %v", op)
		}
	}
	for resource := access.TopicType; resource.Valid(); resource++ {
		if resourceTypes.toKafka(resourceTypes.toWord(resource.String())) != resource.String() {
			t.Errorf("the format lacks the resource type %v", resource)
		}
	}
}
