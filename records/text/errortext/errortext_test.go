package errortext

import (
	"math"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestShortMessageStaysWhole(t *testing.T) {
	got := Format("Topic %s does not exist.", "orders")
	if got != "Topic orders does not exist." {
		t.Errorf("got %q", got)
	}
}

func TestLongMessageFitsAResponseAndKeepsBothEnds(t *testing.T) {
	got := Format("User %s does not exist; check the name.", strings.Repeat("€", math.MaxInt16/3))

	if len(got) > math.MaxInt16 || !utf8.ValidString(got) {
		t.Errorf("the message has %d bytes; valid UTF-8: %v", len(got), utf8.ValidString(got))
	}
	if !strings.HasPrefix(got, "User €") || !strings.HasSuffix(got, "€ does not exist; check the name.") {
		t.Errorf("the message lost its beginning or its end: %.40q … %q", got, got[len(got)-40:])
	}
}
