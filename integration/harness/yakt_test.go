package harness

import "testing"

// TestFreeAddrsDiffer takes so many ports that chance alone would repeat about twelve of them.
func TestFreeAddrsDiffer(t *testing.T) {
	taken := map[string]bool{}
	for range 500 {
		addr := FreeAddr(t)
		if taken[addr] {
			t.Fatalf("got %s twice", addr)
		}
		taken[addr] = true
	}
}
