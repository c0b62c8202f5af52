package referrals

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestClosedConnectionIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New(Config{})
		conn, disconnect := context.WithCancel(t.Context())
		r.recordRequest(conn, time.Now(), false)
		if len(r.askingSince) != 1 {
			t.Error("an open connection is not remembered")
		}
		disconnect()
		synctest.Wait()
		if len(r.askingSince) != 0 {
			t.Error("a closed connection is remembered")
		}
	})
}
