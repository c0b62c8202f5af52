package client

import "io"

// ConsiderPackagedFile lets a test choose the default server and the file.
func (c *Client) ConsiderPackagedFile(file string, readOnly bool, notices io.Writer) {
	c.considerPackagedFile(file, readOnly, notices)
}
