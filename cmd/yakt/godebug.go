// This file repeats the godebug line of go.mod, which Go ignores when it builds the program as a tool of another module.

//go:debug x509negativeserial=1

package main
