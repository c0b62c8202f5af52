package shares

import "testing"

func TestOnlyIPv6AddressesCountForTheirNetwork(t *testing.T) {
	for address, want := range map[string]string{
		"192.0.2.1": "192.0.2.1", "::ffff:192.0.2.1": "::ffff:192.0.2.1", "pipe": "pipe", "a:b": "a:b",
		"2001:db8::2:0:0:7": "2001:db8::/64", "2001:db8:0:1::1": "2001:db8:0:1::/64", "fe80::1%eth0": "fe80::/64",
	} {
		if got := HostOf(address); got != want {
			t.Errorf("%s counts for %s, want %s", address, got, want)
		}
	}
}
