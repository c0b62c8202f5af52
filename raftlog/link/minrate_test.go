package link

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// The test plays raft's pipeline. The peer answers each request at once, except the last one.
func TestAnsweredRequestsEarnNoTimeForLaterOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const answered, size = 200, 10_000
		sender, peer := net.Pipe()
		defer sender.Close()
		go func() {
			for range answered {
				io.CopyN(io.Discard, peer, size)
				peer.Write([]byte{1})
			}
			io.Copy(io.Discard, peer)
		}()

		conn := &minRateConn{Conn: sender}
		began := time.Now()
		for range answered + 1 {
			conn.SetWriteDeadline(time.Now().Add(rpcTimeout))
			conn.Write(make([]byte, size))
			conn.SetReadDeadline(time.Now().Add(rpcTimeout))
			conn.Read(make([]byte, 1))
		}
		if took := time.Since(began); took > rpcTimeout+time.Second { // virtual
			t.Errorf("the lost request fails only after %v", took)
		}
	})
}
