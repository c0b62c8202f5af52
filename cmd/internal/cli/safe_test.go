package cli

import (
	"encoding/json"
	"strings"
	"testing"

	"yakt/records/text/escape"
)

func TestStrangersTextStaysText(t *testing.T) {
	for text, want := range map[string]string{
		`User:CN=Zoë "x",O=a\b 東京`: `User:CN=Zoë "x",O=a\b 東京`,
		"a\x1b[2Jb\a":              `a\x1b[2Jb\a`,
		"one\r\ntwo\tthree":        `one\r\ntwo\tthree`,
		"\u009b31m\x7f":            `\u009b31m\x7f`,
		"\u202egnp.exe\u2028":      `\u202egnp.exe\u2028`,
		"\U000e0041":               `\U000e0041`,
		"\x9b\xff":                 `\x9b\xff`,
	} {
		if got := escape.Text(text); got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
		text = strings.ToValidUTF8(text, "")
		var out strings.Builder
		var back string
		if err := WriteJSON(&out, text, ""); err != nil {
			t.Fatal(err)
		}
		line := strings.TrimSuffix(out.String(), "\n")
		if err := json.Unmarshal([]byte(line), &back); err != nil || back != text || escape.Text(line) != line {
			t.Errorf("%q became the JSON %q: %v", text, line, err)
		}
	}
}
