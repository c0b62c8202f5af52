package owners

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"testing"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/integration/harness/testenv"
	"yakt/records"
)

func manyClaims(n int) stored.Claims {
	claims := stored.Claims{}
	for i := range n {
		claims[UserID(fmt.Sprint(i))] = []string{"cleanup.policy", "retention.ms"}
	}
	return claims
}

func TestClaimsAreReadAsTheyWereStored(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(), 0))
	// The second name begins like a page of the first.
	names := []string{"shop", "shop.0"}
	img := new(image.Image)
	want := map[string]stored.Claims{names[0]: {}, names[1]: {}}
	for range 10 {
		owner := names[random.IntN(2)]
		claims := manyClaims(random.IntN(1500))
		for _, id := range claims.IDs() {
			switch random.IntN(5) {
			case 0:
				delete(claims, id)
			case 1:
				claims[id] = []string{"a name: with, separators"}
			}
		}
		want[owner] = claims

		recs := Store(img, stored.TopicClaims, owner, claims)
		for _, r := range recs {
			if value := r.(*records.Config).Value; value != nil && len(*value) > configs.MaxValue {
				t.Fatalf("a page has %d bytes", len(*value))
			}
		}
		img = img.With(recs)
		for _, name := range names {
			if got := ClaimsOf(img, stored.TopicClaims, name); !reflect.DeepEqual(got, want[name]) {
				t.Fatalf("%s has %d claims, want %d, or other parts", name, len(got), len(want[name]))
			}
		}
	}

	for _, name := range names {
		img = img.With(Store(img, stored.TopicClaims, name, nil))
	}
	if stored.ClaimPages.Any(img) {
		t.Error("pages remain without claims")
	}
}

func TestOneMoreClaimRewritesOnePage(t *testing.T) {
	claims := manyClaims(4000)
	pages := Store(new(image.Image), stored.TopicClaims, "shop", claims)
	if len(pages) != 7 {
		t.Errorf("4,000 topics take %d pages, want 7", len(pages))
	}
	img := new(image.Image).With(pages)
	if recs := Store(img, stored.TopicClaims, "shop", claims); len(recs) != 0 {
		t.Errorf("the same claims take %d records", len(recs))
	}

	more := maps.Clone(claims)
	more[records.UUID{1}] = nil
	recs := Store(img, stored.TopicClaims, "shop", more)
	if owner := OfTopic(img.With(recs), records.UUID{1}); len(recs) != 1 || owner != "shop" {
		t.Errorf("one more topic takes %d records, and has the owner %q", len(recs), owner)
	}
	if owner := OfTopic(img, records.UUID{1}); owner != "" {
		t.Errorf("before, it has the owner %q", owner)
	}
}
