package connlimit

import "net"

// SetWriteBuffer passes on the method of net.TCPConn.
func (c *Conn) SetWriteBuffer(bytes int) error { return SetWriteBuffer(c.Conn, bytes) }

// SetWriteBuffer sets the size of the kernel's buffer, if the connection has one.
func SetWriteBuffer(nc net.Conn, bytes int) error {
	if c, ok := nc.(interface{ SetWriteBuffer(int) error }); ok {
		return c.SetWriteBuffer(bytes)
	}
	return nil
}
