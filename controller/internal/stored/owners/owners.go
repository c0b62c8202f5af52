// Package owners stores what each owner has listed in its last apply (docs/design/apply.md#owners). A *claim* says that an owner
// has listed one object, and which parts of it, such as the configs of a topic.
//
// Each change of a stored key makes every broker copy all stored keys. So the claims share a few large values, called pages, and a
// change rewrites only the pages that it concerns.
package owners

import (
	"crypto/sha256"
	"iter"
	"maps"
	"slices"
	"strings"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/records"
)

// UserID returns the id of a SCRAM user in a claim.
func UserID(name string) records.UUID { return hashID(name) }

// QuotaID returns the id of a quota entity in a claim. Its parts must be sorted by type.
func QuotaID(entity []records.QuotaEntity) records.UUID { return hashID(image.QuotaKey(entity)) }

// hashID stands in for a name, which could be too long for a page, and which not every reader of the stored keys may see.
func hashID(name string) (id records.UUID) {
	sum := sha256.Sum256([]byte(name))
	copy(id[:], sum[:])
	return id
}

// pagesOf iterates over the pages of one kind, with their undecoded values.
func pagesOf(img *image.Image, kind stored.ClaimKind) iter.Seq2[stored.ClaimPage, string] {
	return func(yield func(stored.ClaimPage, string) bool) {
		for name, text := range stored.WithPrefix(img, stored.ClaimPages.Prefix+string(kind)+".") {
			if page, ok := stored.ClaimPages.Subject(name); ok && !yield(page, text) {
				return
			}
		}
	}
}

func decode(page stored.ClaimPage, text string) stored.Claims {
	claims, _ := stored.ClaimPages.Of(page).Decode(text)
	return claims
}

// ClaimsOf returns an owner's claims of one kind. Their objects may have been deleted since. The caller may change the result.
func ClaimsOf(img *image.Image, kind stored.ClaimKind, owner string) stored.Claims {
	claims := stored.Claims{}
	for page, text := range pagesOf(img, kind) {
		if page.Owner == owner {
			maps.Copy(claims, decode(page, text))
		}
	}
	return claims
}

// Others returns an owner for each object of one kind that anybody but the given owner has claimed.
func Others(img *image.Image, kind stored.ClaimKind, except string) map[records.UUID]string {
	ownerOf := map[records.UUID]string{}
	for page, text := range pagesOf(img, kind) {
		if page.Owner == except {
			continue
		}
		for id := range decode(page, text) {
			ownerOf[id] = page.Owner
		}
	}
	return ownerOf
}

// OfTopic returns the owner of a topic, or "". It decodes no page.
func OfTopic(img *image.Image, topic records.UUID) string {
	id := topic.String()
	for page, text := range pagesOf(img, stored.TopicClaims) {
		if strings.Contains(text, id) {
			return page.Owner
		}
	}
	return ""
}

// Store returns the records that replace an owner's claims of one kind. A claim that stays keeps its page.
func Store(img *image.Image, kind stored.ClaimKind, owner string, wanted stored.Claims) (recs []records.Record) {
	unplaced := maps.Clone(wanted)
	drafts := map[int]*draft{}
	for page, text := range pagesOf(img, kind) {
		if page.Owner == owner {
			drafts[page.Number] = keepWanted(decode(page, text), len(text), unplaced)
		}
	}

	number := 0
	for _, id := range unplaced.IDs() {
		size := entrySize(unplaced, id)
		for drafts[number] != nil && drafts[number].size+size > configs.MaxValue {
			number++
		}
		if drafts[number] == nil {
			drafts[number] = &draft{claims: stored.Claims{}}
		}
		d := drafts[number]
		d.claims[id] = unplaced[id]
		d.size += size
		d.changed = true
	}

	for _, number := range slices.Sorted(maps.Keys(drafts)) {
		if d := drafts[number]; d.changed {
			key := stored.ClaimPages.Of(stored.ClaimPage{Kind: kind, Owner: owner, Number: number})
			recs = append(recs, key.SetOrDelete(d.claims, len(d.claims) > 0))
		}
	}
	return recs
}

// draft is a page that is being rewritten.
type draft struct {
	claims stored.Claims
	// size is the length of the page's text, or one more.
	size    int
	changed bool
}

// keepWanted returns the draft of a stored page, with only the claims that are wanted as they are. It removes those from wanted.
func keepWanted(claims stored.Claims, textSize int, wanted stored.Claims) *draft {
	d := &draft{claims: claims, size: textSize + len(" ")}
	for id, parts := range claims {
		if wantedParts, isWanted := wanted[id]; isWanted && slices.Equal(parts, wantedParts) {
			delete(wanted, id)
			continue
		}
		d.size -= entrySize(claims, id)
		d.changed = true
		delete(claims, id)
	}
	return d
}

func entrySize(claims stored.Claims, id records.UUID) int { return len(claims.Entry(id)) + len(" ") }

// Release returns the records that end all claims on some objects of one kind, except those of one owner.
func Release(img *image.Image, kind stored.ClaimKind, ids []records.UUID, except string) (recs []records.Record) {
	if len(ids) == 0 {
		return nil
	}
	released := make(map[records.UUID]bool, len(ids))
	for _, id := range ids {
		released[id] = true
	}

	for page, text := range pagesOf(img, kind) {
		if page.Owner == except {
			continue
		}
		claims := decode(page, text)
		before := len(claims)
		maps.DeleteFunc(claims, func(id records.UUID, _ []string) bool { return released[id] })
		if len(claims) < before {
			recs = append(recs, stored.ClaimPages.Of(page).SetOrDelete(claims, len(claims) > 0))
		}
	}
	return recs
}
