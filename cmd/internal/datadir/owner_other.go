//go:build !unix

package datadir

// This file stands in for owner_unix.go on systems without Unix's owners and permissions. Its checks find nothing.

import "os"

func ownershipOf(os.FileInfo) ownership { return ownership{} }

func otherOwner(string) (name string, other bool) { return "", false }

func checkWritable(string) error { return nil }
