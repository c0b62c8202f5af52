package plan

import (
	"testing"

	"yakt/records"
)

func TestDifferentFactsOfAFingerprintHaveDifferentEncodings(t *testing.T) {
	seen := map[string]any{}
	for _, fact := range []any{
		"", "1", 1, true, records.UUID{1}, records.UUID{15: 1},
		map[string]string{}, map[string]string{"a": "b"}, map[string]string{"a": "c"}, map[string]string{"c": "b"}, map[string]string{"ab": ""},
		aclContent{}, aclContent{principal: "a"}, aclContent{host: "a"}, aclContent{operation: 1}, aclContent{permission: 1},
		aclContent{pattern: aclPattern{name: "a"}}, aclContent{pattern: aclPattern{resourceType: 1}}, aclContent{pattern: aclPattern{patternType: 1}},
	} {
		encoded := string(appendFact(nil, fact))
		if other, isRepeated := seen[encoded]; isRepeated {
			t.Errorf("%#v has the encoding of %#v", fact, other)
		}
		seen[encoded] = fact
	}
}
