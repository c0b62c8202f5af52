package writer

// Requests that renew or expire a delegation token (KIP-48) name it by its secret, an HMAC that no record
// stores. This file keeps the index up to date with which plans find the token.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
)

// IndexToken lets the writer find the delegation token that a request names by its secret. The
// client learned the secret after the token was committed, so the published image has the token.
//
// The first such request computes the secrets of all tokens, which can take a second for 100,000 of
// them. Therefore it runs on the client's goroutine, and not in the writer.
func (w *Writer) IndexToken(from access.Caller, req kmsg.Request) {
	var secret image.Secret
	switch r := req.(type) {
	case *kmsg.RenewDelegationTokenRequest:
		secret = r.HMAC
	case *kmsg.ExpireDelegationTokenRequest:
		secret = r.HMAC
	default:
		return
	}

	_, indexed := w.tokens.Load().ID(secret)
	if indexed || !from.MayUseTokens() {
		return
	}

	w.tokensMu.Lock()
	defer w.tokensMu.Unlock()
	updated := w.tokens.Load().Update(w.Image())
	w.tokens.Store(updated)
}
