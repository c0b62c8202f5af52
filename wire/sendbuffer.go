package wire

import (
	"cmp"

	"yakt/wire/internal/connlimit"
)

// SetWriteBuffer passes on the method of net.TCPConn. A server limits with it what the kernel holds
// for a client that does not read.
func (c *muxConn) SetWriteBuffer(bytes int) error {
	return connlimit.SetWriteBuffer(cmp.Or(c.raw, c.Conn), bytes)
}
