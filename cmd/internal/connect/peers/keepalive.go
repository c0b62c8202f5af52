package peers

// This file passes the progress of a handler on to its caller. A handler may have to copy and load a whole metadata log
// before it can respond, and the caller's timeout must not cut that off.
//
// The handler sends one space for each second that its progress is worth at the minimum rate. JSON allows spaces before
// a value, so any decoder skips them.

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"sync"

	"yakt/wire/minrate"
)

const (
	keepAlive = ' '
	// bytesPerKeepAlive is the progress that one keepAlive stands for.
	bytesPerKeepAlive = minrate.BytesPerSecond
)

// keepAlives is the sending end. Any goroutine may use it.
type keepAlives struct {
	conn net.Conn

	// mu guards the fields below, and the writes to conn.
	mu sync.Mutex
	// unreported is the progress that the caller has not been told of, in bytes.
	unreported int
	// stopped is set before the response begins, and after a failed write.
	stopped bool
}

func (k *keepAlives) recordProgress(progress int) {
	k.mu.Lock()
	defer k.mu.Unlock()

	k.unreported += progress
	count := k.unreported / bytesPerKeepAlive
	k.unreported %= bytesPerKeepAlive
	if count > 0 && !k.stopped {
		_, err := ResponseWriter(k.conn).Write(bytes.Repeat([]byte{keepAlive}, count))
		k.stopped = err != nil
	}
}

func (k *keepAlives) stop() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.stopped = true
}

// decodeAfterKeepAlives counts the keep-alives before a response as progress within ctx, and decodes the response.
func decodeAfterKeepAlives(ctx context.Context, r io.Reader, resp any) error {
	buffered := bufio.NewReader(r)
	for {
		next, err := buffered.Peek(1)
		if err != nil {
			return err
		}
		if next[0] != keepAlive {
			return json.NewDecoder(buffered).Decode(resp)
		}

		_, _ = buffered.Discard(1) // The byte is in the buffer.
		minrate.Progress(ctx, bytesPerKeepAlive)
	}
}
