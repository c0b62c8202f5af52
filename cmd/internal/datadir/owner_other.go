//go:build !unix

package datadir

func otherOwner(string) (name string, other bool) { return "", false }

func checkWritable(string) error { return nil }
