package dummies

import (
	"testing"

	_ "yakt/integration/harness/testenv"
)

// Each letter is the address of one dummy or standby. The active controller is A.
func TestDummiesAreSpreadWithFewMoves(t *testing.T) {
	addresses := func(letters string) (list []Address) {
		for _, letter := range letters {
			list = append(list, Address{Host: string(letter)})
		}
		return list
	}
	spread := func(present, standbys string) (letters string) {
		for _, address := range Spread(addresses(present), Address{Host: "A"}, addresses(standbys)) {
			letters += address.Host
		}
		return letters
	}

	for name, c := range map[string]struct{ present, standbys, want string }{
		"a single controller has all":        {"XXXXX", "", "AAAAA"},
		"a single dummy outlives a failover": {"A", "BC", "B"},
		"it stays when a standby returns":    {"C", "BC", "C"},
		"nine on three controllers":          {"AAAAAAAAA", "BC", "AAABBBCCC"},
		"four on two controllers":            {"ABCC", "B", "ABBA"},
		"the next failover takes only three": {"AAABBBCCC", "B", "AAABBBBBB"},
	} {
		if got := spread(c.present, c.standbys); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
		if got := spread(c.want, c.standbys); got != c.want {
			t.Errorf("%s: %s moves again, to %s", name, c.want, got)
		}
	}
}
