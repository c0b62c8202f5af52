package health

import (
	"testing"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/httpapi/health/guarantee"
	"yakt/integration/harness/testenv"
	"yakt/records"
)

func TestCheckingOncePerPatternGivesTheAuthorizersAnswers(t *testing.T) {
	r := testenv.Rand()
	randomName := func() (name string) {
		for range 1 + r.IntN(3) {
			name += string("ab"[r.IntN(2)])
		}
		return name
	}
	caller := access.Caller{Principal: "User:a"}

	for run := range 200 {
		w := &world{img: new(image.Image)}
		for i := range r.IntN(6) {
			const deny = 2 // 3 allows
			acl := &records.AccessControlEntry{
				ID: records.UUID{9, byte(i)}, ResourceType: int8(access.Topic("").Type), ResourceName: randomName(), Host: "*",
				PatternType: []int8{image.ACLLiteral, image.ACLPrefixed}[r.IntN(2)], Principal: []string{"User:a", "User:b"}[r.IntN(2)],
				Operation: int8(access.All), PermissionType: int8(deny + r.IntN(2)),
			}
			if r.IntN(8) == 0 {
				acl.ResourceName, acl.PatternType = "*", image.ACLLiteral
			}
			w.replay(acl)
		}

		authorizer, _ := access.New("", []string{"false", "true"}[run%2])
		isAllowed := func(topic string) bool {
			return authorizer.Allowed(w.img, caller, access.Describe, access.Topic(topic))
		}
		quick := guarantee.OncePerACLPattern(w.img, isAllowed)
		for range 30 {
			if topic := randomName(); quick(topic) != isAllowed(topic) {
				t.Fatalf("run %d: the answers for %s differ", run, topic)
			}
		}
	}
}
