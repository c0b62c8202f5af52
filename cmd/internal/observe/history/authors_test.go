package history

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"
)

func TestKnownAuthorsDecodeLikeJSON(t *testing.T) {
	known := authorCache{}
	same := func(a, b author) bool { return reflect.DeepEqual(a, b) }
	for _, list := range []string{
		`[]`, `[{"n":1,"api":"A"}]`, `[{"n":1,"api":"A"},{"n":2,"api":"A"},{"n":1,"api":"A"}]`,
		`[{"n":1,"client":"x},{\"n\":7,\"principal\":\"User:bob"},{"n":1,"client":"},{"}]`,
		`[{"api":"A","n":1},{"api":"B","n":2},{"n":3}]`,
		`[{"n":1,"logs":{"0":"x"}},{"n":1}]`,
		``, `[{"n":1},{"n":]`, `[{"n":1}`, `{"n":1}`,
	} {
		var want []author
		if json.Unmarshal([]byte(list), &want) != nil {
			want = nil
		}
		for range 2 {
			if got := known.decode([]byte(list)); !slices.EqualFunc(got, want, same) {
				t.Errorf("%s: got %+v, want %+v", list, got, want)
			}
		}
	}
}
