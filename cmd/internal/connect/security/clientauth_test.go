package security_test

import (
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/integration/harness"
)

// TestEmptyClientAuthIsRefused has an empty key of the listener before a general one. The node must
// not start without client certificates, because then any host could vote.
func TestEmptyClientAuthIsRefused(t *testing.T) {
	_, err := cmdtest.ParseSettings(t,
		cmdtest.SecureFile(t, harness.NewCA(t))+"listener.name.controller.ssl.client.auth=")
	cmdtest.CheckRefused(t, err, "ssl.client.auth")
}
