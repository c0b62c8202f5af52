package image

import (
	"encoding/hex"
	"fmt"
	"testing"

	"yakt/records"
)

// TestTokenHMACEqualsApache has the result of DelegationTokenManager.createHmac in Kafka 4.3.
func TestTokenHMACEqualsApache(t *testing.T) {
	const want = "fd5bea96cd58581e4a98748d7925da0f7c6dae57e381681d02c0d2c849b413c4" +
		"b4d4b76ed38413f13a50d9a8d08bacc9f07e0d97526c956b523f2ffe00927ed4"
	got := TokenHMAC(Secret("conformance-secret"), "RjuBnDYJRA-1dQdX9xQtDg")
	if hex.EncodeToString(got) != want {
		t.Errorf("the HMAC is %x", []byte(got))
	}
}

// TestTokenIndexFollowsTheImage compares an index that is updated after each change with a new one.
func TestTokenIndexFollowsTheImage(t *testing.T) {
	const key = "key"
	img := new(Image)
	index := NewTokenIndex(Secret(key))
	for step, r := range []records.Record{
		&records.DelegationToken{TokenID: "m"},
		&records.DelegationToken{TokenID: "z"},
		&records.DelegationToken{TokenID: "a"},
		&records.DelegationToken{TokenID: "m", Owner: "User:other"},
		&records.RemoveDelegationToken{TokenID: "m"},
		&records.DelegationToken{TokenID: "b"},
		&records.RemoveDelegationToken{TokenID: "a"},
		&records.RemoveDelegationToken{TokenID: "z"},
		&records.RemoveDelegationToken{TokenID: "b"},
	} {
		e := img.Edit()
		e.Replay(r, int64(step))
		img = e.Image()
		index = index.Update(img)
		if index.Update(img) != index {
			t.Errorf("step %d: an update without a change made a new index", step)
		}
		for _, id := range []string{"a", "b", "m", "z"} {
			_, want := img.DelegationToken(id)
			if found, ok := index.ID(TokenHMAC(Secret(key), id)); ok != want || ok && found != id {
				t.Errorf("step %d: token %s: found %q, want %v", step, id, found, want)
			}
		}
	}
}

func BenchmarkTokenIndex(b *testing.B) {
	e := new(Image).Edit()
	for i := range 100_000 {
		e.Replay(&records.DelegationToken{TokenID: fmt.Sprintf("token-%016d", i)}, int64(i))
	}
	img := e.Image()
	empty := NewTokenIndex(Secret("key"))
	index := empty.Update(img)
	b.Run("find", func(b *testing.B) {
		secret := TokenHMAC(Secret("key"), "token-0000000000099999")
		for b.Loop() {
			if _, ok := index.ID(secret); !ok {
				b.Fatal("a token is missing")
			}
		}
	})
	b.Run("first", func(b *testing.B) {
		for b.Loop() {
			empty.Update(img)
		}
	})
	b.Run("update", func(b *testing.B) {
		e := img.Edit()
		e.Replay(&records.DelegationToken{TokenID: "new"}, 0)
		changed := e.Image()
		for b.Loop() {
			index.Update(changed)
		}
	})
}
