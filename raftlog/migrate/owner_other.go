//go:build !unix

package migrate

// This file stands in for owner_unix.go on systems whose files have no Unix user.

import "os"

// ownerOf never knows the owner of a file here, so new files stay with this process's user.
func ownerOf(os.FileInfo) (o owner, known bool) { return owner{}, false }
