//go:build !unix

package jvm

// checkPrivate finds nothing. On Windows, a user's cache is in the profile, whose ACL keeps other users out.
func checkPrivate(string) error { return nil }
