package image

import (
	"crypto/hmac"
	"crypto/sha512"
	"encoding/binary"
	"iter"
	"time"

	"yakt/records"
)

// DelegationTokens iterates over all delegation tokens by id. Callers must not modify them. No
// record has a token's secret, see TokenHMAC.
func (i *Image) DelegationTokens() iter.Seq[*records.DelegationToken] { return i.tokens.values() }

// DelegationToken returns the token with an id. Callers must not modify it.
func (i *Image) DelegationToken(id string) (*records.DelegationToken, bool) { return i.tokens.get(id) }

// TokenHMAC returns the secret of a delegation token. A client that authenticates with the token
// has it as base64. All brokers and controllers derive it from the same key.
func TokenHMAC(key Secret, id string) Secret {
	h := hmac.New(sha512.New, key)
	h.Write([]byte(id))
	return h.Sum(nil)
}

// TokenIndex finds delegation tokens by their secret, because clients name a token that way. It is
// immutable and takes 24 bytes for each token. Images do not have it, because replay has no key.
type TokenIndex struct {
	key            Secret
	tokensOwner    *owner      // of the tokens in the latest image; equal owners have equal tokens
	ids            []string    // in order
	secretPrefixes []uint64    // the first bytes of each secret
	other          *TokenIndex // for another key; nil: none
}

// NewTokenIndex returns an index without tokens.
func NewTokenIndex(key Secret) *TokenIndex { return &TokenIndex{key: key} }

// WithOtherKey returns an index that also knows the secrets under another key, unless that is empty.
func (x *TokenIndex) WithOtherKey(key Secret) *TokenIndex {
	if len(key) == 0 {
		return x
	}
	return &TokenIndex{key: x.key, other: NewTokenIndex(key)}
}

// Update returns the index of an image's tokens. It only computes the secrets that x lacks.
func (x *TokenIndex) Update(i *Image) *TokenIndex {
	if i.tokens.owner == x.tokensOwner {
		return x
	}
	n := i.tokens.len()
	next := &TokenIndex{key: x.key, tokensOwner: i.tokens.owner, ids: make([]string, 0, n), secretPrefixes: make([]uint64, 0, n)}
	if x.other != nil {
		next.other = x.other.Update(i)
	}
	h := hmac.New(sha512.New, x.key)
	var text, sum []byte
	known := 0 // both lists of ids have the same order
	i.tokens.scan(func(id string, _ *records.DelegationToken) bool {
		for known < len(x.ids) && x.ids[known] < id {
			known++
		}
		next.ids = append(next.ids, id)
		if known < len(x.ids) && x.ids[known] == id {
			next.secretPrefixes = append(next.secretPrefixes, x.secretPrefixes[known])
			return true
		}
		h.Reset()
		text = append(text[:0], id...)
		h.Write(text)
		sum = h.Sum(sum[:0])
		next.secretPrefixes = append(next.secretPrefixes, binary.BigEndian.Uint64(sum))
		return true
	})
	return next
}

// ID returns the id of the token with this secret.
func (x *TokenIndex) ID(secret Secret) (string, bool) {
	if len(secret) != sha512.Size {
		return "", false
	}
	start := binary.BigEndian.Uint64(secret)
	for k, s := range x.secretPrefixes {
		if s == start && hmac.Equal(TokenHMAC(x.key, x.ids[k]), secret) {
			return x.ids[k], true
		}
	}
	if x.other != nil {
		return x.other.ID(secret)
	}
	return "", false
}

// TokenExpired reports whether a delegation token no longer works.
func TokenExpired(t *records.DelegationToken, now time.Time) bool {
	return TokenExpiry(t) < now.UnixMilli()
}

// TokenExpiry returns the last moment at which a delegation token works, in Unix milliseconds.
func TokenExpiry(t *records.DelegationToken) int64 {
	return min(t.MaxTimestamp, t.ExpirationTimestamp)
}

func (e *Edit) replayDelegationToken(o *owner, r *records.DelegationToken) {
	t := *r
	t.Renewers = append([]string{}, r.Renewers...) // never nil
	t.Unknown = nil
	e.head.tokens.set(o, t.TokenID, &t)
}

// replayRemoveDelegationToken accepts an unknown token, as in Apache Kafka.
func (e *Edit) replayRemoveDelegationToken(o *owner, r *records.RemoveDelegationToken) {
	e.head.tokens.delete(o, r.TokenID)
}
