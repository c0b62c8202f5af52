//go:build !unix

package migrate

import "os"

func ownerOf(os.FileInfo) (o owner, known bool) { return o, false }
