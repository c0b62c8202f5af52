package client

import "io"

// ConsiderPackagedFile lets a test choose the default server and the file.
func (c *Client) ConsiderPackagedFile(file string, readOnly bool, notices io.Writer) {
	c.considerPackagedFile(file, readOnly, notices)
}

// WithDefaultServer lets a test choose the server that a command uses without --server.
func (f Flags) WithDefaultServer(addr string) Flags {
	f.Server = addr
	f.serverIsDefault = true
	return f
}
