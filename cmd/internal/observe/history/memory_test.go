package history_test

import (
	"fmt"
	"net"
	"runtime"
	"testing"

	"yakt/controller/events"
	"yakt/integration/harness/tier"
)

// TestStreamsThatReadNothingTakeBoundedMemory makes far more events than the sockets can hold.
func TestStreamsThatReadNothingTakeBoundedMemory(t *testing.T) {
	tier.Soak(t, "load")
	const streams = 1000
	n := single(t, "", 1)
	n.create(numbered("first-", 0, 5000)...)
	n.all(events.Query{Topic: "none"})
	before := memory()
	for range streams {
		c, err := net.Dial("tcp", n.Addr())
		check(t, err)
		defer c.Close()
		check(t, c.(*net.TCPConn).SetReadBuffer(4096))
		_, err = fmt.Fprint(c, "GET /v1/events?since=1h HTTP/1.1\r\n"+
			"Host: localhost\r\nAccept: text/event-stream\r\n\r\n")
		check(t, err)
		_, err = c.Read(make([]byte, 1)) // the stream has begun
		check(t, err)
	}
	reader := mustFollow(t, n.Addr(), "topic=last")
	for round := range 3 {
		n.create(numbered(fmt.Sprint("more-", round, "-"), 0, 5000)...)
	}
	n.create("last")
	reader.want(t, creationOf("last"))
	each := (memory() - before) / streams
	if t.Logf("%d KiB for each stream", each>>10); each > 256<<10 {
		t.Error("that is too much")
	}
}

func memory() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc + m.StackInuse)
}
