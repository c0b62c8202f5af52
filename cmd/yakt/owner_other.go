//go:build !unix

package main

func otherOwner(string) (name string, other bool) { return "", false }

func checkWritable(string) error { return nil }
