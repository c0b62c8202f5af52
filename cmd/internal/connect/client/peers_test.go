package client

import (
	"fmt"
	"strings"
	"testing"
)

func TestUnknownPeersAreExplained(t *testing.T) {
	if _, err := new(Client).askPeers(t.Context(), nil); !strings.Contains(fmt.Sprint(err), "/readyz") {
		t.Error(err)
	}
}
