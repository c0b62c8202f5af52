package writer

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
	if _, known := w.tokens.Load().ID(secret); known || !from.MayUseTokens() {
		return
	}
	w.indexing.Lock()
	defer w.indexing.Unlock()
	w.tokens.Store(w.tokens.Load().Update(w.Image()))
}
