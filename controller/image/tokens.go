package image

// This file stores the delegation tokens (KIP-48), and finds them by their secrets. The log has no secret: each node
// computes it from the token's id and a key in its own settings.

import (
	"crypto/hmac"
	"crypto/sha512"
	"encoding/binary"
	"iter"
	"time"

	"yakt/controller/image/internal/cow"
	"yakt/records"
)

// DelegationTokens iterates over all delegation tokens by id. Callers must not modify them. No
// record has a token's secret, see TokenHMAC.
func (i *Image) DelegationTokens() iter.Seq[*records.DelegationToken] { return cow.Values(&i.tokens) }

// DelegationToken returns the token with an id. Callers must not modify it.
func (i *Image) DelegationToken(id string) (*records.DelegationToken, bool) {
	return cow.Get(&i.tokens, id)
}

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
	// key is the key from which the secrets are computed.
	key Secret
	// tokensOwner marks the edit that last changed the tokens of the indexed image. Images in which it is the same have
	// the same tokens.
	tokensOwner *cow.Owner
	// ids are the ids of the tokens, in ascending order.
	ids []string
	// secretPrefixes has the first eight bytes of each token's secret, in the order of ids.
	secretPrefixes []uint64
}

// NewTokenIndex returns an index without tokens.
func NewTokenIndex(key Secret) *TokenIndex { return &TokenIndex{key: key} }

// Update returns the index of an image's tokens. It only computes the secrets that x lacks.
func (x *TokenIndex) Update(i *Image) *TokenIndex {
	if cow.LastWriter(&i.tokens) == x.tokensOwner {
		return x
	}

	count := cow.Len(&i.tokens)
	next := &TokenIndex{
		key:            x.key,
		tokensOwner:    cow.LastWriter(&i.tokens),
		ids:            make([]string, 0, count),
		secretPrefixes: make([]uint64, 0, count),
	}

	// This computes what TokenHMAC does, but all tokens share the hash and the buffers.
	mac := hmac.New(sha512.New, x.key)
	var idBytes, secret []byte

	// The old index and the image have their ids in the same order, so one pass over both finds the known tokens.
	old := 0
	cow.Scan(&i.tokens, func(id string, _ *records.DelegationToken) bool {
		next.ids = append(next.ids, id)

		for old < len(x.ids) && x.ids[old] < id {
			old++
		}
		known := old < len(x.ids) && x.ids[old] == id
		if known {
			next.secretPrefixes = append(next.secretPrefixes, x.secretPrefixes[old])
			return true
		}

		mac.Reset()
		idBytes = append(idBytes[:0], id...)
		mac.Write(idBytes)
		secret = mac.Sum(secret[:0])
		next.secretPrefixes = append(next.secretPrefixes, binary.BigEndian.Uint64(secret))
		return true
	})
	return next
}

// ID returns the id of the token with this secret.
func (x *TokenIndex) ID(secret Secret) (string, bool) {
	if len(secret) != sha512.Size {
		return "", false
	}

	// The prefix only finds candidates. The whole secret must be equal, or eight bytes would be enough to name a token.
	wanted := binary.BigEndian.Uint64(secret)
	for at, prefix := range x.secretPrefixes {
		if prefix == wanted && hmac.Equal(TokenHMAC(x.key, x.ids[at]), secret) {
			return x.ids[at], true
		}
	}
	return "", false
}

// TokenExpired reports whether a delegation token no longer works.
func TokenExpired(t *records.DelegationToken, now time.Time) bool {
	return TokenExpiry(t) < now.UnixMilli()
}

// TokenExpiry returns the last moment at which a delegation token works, in Unix milliseconds.
// That is the end of its current period or of its whole lifetime, whichever comes first.
func TokenExpiry(t *records.DelegationToken) int64 {
	return min(t.MaxTimestamp, t.ExpirationTimestamp)
}

func (e *Edit) replayDelegationToken(o *cow.Owner, r *records.DelegationToken) {
	t := *r
	t.Renewers = append([]string{}, r.Renewers...) // The list is never nil.
	t.Unknown = nil                                // An image drops unknown tagged fields.
	cow.Set(&e.head.tokens, o, t.TokenID, &t)
}

// replayRemoveDelegationToken accepts an unknown token, as in Apache Kafka.
func (e *Edit) replayRemoveDelegationToken(o *cow.Owner, r *records.RemoveDelegationToken) {
	cow.Delete(&e.head.tokens, o, r.TokenID)
}
