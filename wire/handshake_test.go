package wire

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"yakt/wire/shares"
)

func TestHandshakeUsesTheSharedProcessorsButCannotBeStarved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		takeAll := func() (taken int64) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			for shares.TakeProcessor(ctx) == nil {
				taken++
			}
			return taken
		}
		near, far := net.Pipe()
		defer far.Close()
		go far.Write([]byte{1, 2})
		c := &handshakeConn{
			Conn: near, ctx: t.Context(), queue: newHandshakeQueue(), hostFloods: func() bool { return false },
		}
		if _, err := c.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		during := takeAll()
		c.release()
		after := takeAll()
		if limit := c.queue.Limit(); during != limit-1 || after != 1 {
			t.Errorf("others get %d of %d processors during a step, and %d more after it", during, limit, after)
		}
		if _, err := c.Read(make([]byte, 1)); err != nil { // others never return theirs
			t.Error(err)
		}
		c.end()
		for range during + after {
			shares.ReturnProcessor()
		}
	})
}
