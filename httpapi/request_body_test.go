package httpapi

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
)

func TestByteOrderMarkDecidesTheEncodingOfABody(t *testing.T) {
	const want = `{"rack":"zürich"}`
	for name, format := range map[string]encoding.Encoding{
		"UTF-8 without a mark": unicode.UTF8,
		"UTF-8":                unicode.UTF8BOM,
		"UTF-16LE":             unicode.UTF16(unicode.LittleEndian, unicode.UseBOM),
		"UTF-16BE":             unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
	} {
		sent, err := format.NewEncoder().String(want)
		if err != nil {
			t.Fatal(err)
		}
		request := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(sent))
		got, release, refusal := serverOf(new(fakeController)).readBody(httptest.NewRecorder(), request, maxBodyBytes)
		if refusal != nil || string(got) != want {
			t.Fatalf("%s: read %q, %v; want %q", name, got, refusal, want)
		}
		release()
	}
}
