package controller

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
)

// TestEachTokenIsFoundByItsSecret creates tokens one after another. Each must be known at once,
// until it is removed.
func TestEachTokenIsFoundByItsSecret(t *testing.T) {
	c, _ := startWith(t, func(cfg *Config) {
		cfg.Settings.TokenKey = image.Secret("key")
		cfg.Settings.TokenMaxLifetime, cfg.Settings.TokenExpiry = time.Hour, time.Minute
	})
	ask := func(req kmsg.Request) kmsg.Response {
		t.Helper()
		req.SetVersion(2)
		resp, err := c.Handle(t.Context(), alice, req)
		if err != nil {
			t.Fatal(err)
		}
		return resp
	}
	renew := func(secret []byte, want *kerr.Error) {
		t.Helper()
		req := kmsg.NewPtrRenewDelegationTokenRequest()
		req.HMAC = secret
		code := ask(req).(*kmsg.RenewDelegationTokenResponse).ErrorCode
		if got := kerr.TypedErrorForCode(code); got != want {
			t.Errorf("the renewal got %v, want %v", got, want)
		}
	}
	renew(make([]byte, 64), kerr.DelegationTokenNotFound)
	var secrets [][]byte
	for range 10 {
		created := ask(kmsg.NewPtrCreateDelegationTokenRequest()).(*kmsg.CreateDelegationTokenResponse)
		secrets = append(secrets, created.HMAC)
		for _, secret := range secrets {
			renew(secret, nil)
		}
	}
	remove := kmsg.NewPtrExpireDelegationTokenRequest()
	remove.HMAC, remove.ExpiryPeriodMillis = secrets[3], -1
	if resp := ask(remove).(*kmsg.ExpireDelegationTokenResponse); resp.ErrorCode != 0 {
		t.Errorf("the removal got error %d", resp.ErrorCode)
	}
	renew(secrets[3], kerr.DelegationTokenNotFound)
	renew(secrets[4], nil)
	renew([]byte("short"), kerr.DelegationTokenNotFound)
}
