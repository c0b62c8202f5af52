//go:build linux

package hunt

import (
	"errors"
	"fmt"
)

// shard is one of several equal parts of a hunt's rounds. Hunts with the same seed and each shard play each round once.
// The zero value has all rounds.
type shard struct {
	// Number counts from 1 to Of.
	Number, Of int
}

// bounds returns how many of a hunt's rounds come before the shard, and the number of its last one. Its rounds follow each
// other, so that they can share clusters.
func (s shard) bounds(rounds int) (before, last int) {
	if s.Of == 0 {
		return 0, rounds
	}
	return rounds * (s.Number - 1) / s.Of, rounds * s.Number / s.Of
}

// parse reads a text such as 2/4.
func (s *shard) parse(text string) error {
	if _, err := fmt.Sscanf(text, "%d/%d", &s.Number, &s.Of); err != nil || s.Number < 1 || s.Number > s.Of {
		return errors.New("use a number and the count of shards, such as 2/4")
	}
	return nil
}
