package takeover

import (
	"errors"
	"testing"
)

func TestReasonKeepsItsSemicolonsAndLosesThePeers(t *testing.T) {
	reason := errors.New("the disk is full; a file is damaged")
	for _, err := range []error{reason, reasonWithPeers{reason: reason, peers: "; a:1 does not answer"}} {
		if got := ownReason(err); got != reason.Error() {
			t.Errorf("the reason in %q is %q, want %q", err, got, reason)
		}
	}
}
