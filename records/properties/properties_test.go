package properties

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"
)

// assignment is a Property without its written form.
type assignment struct {
	key, value string
	line       int
}

func sameAssignment(p Property, want assignment) bool {
	return assignment{p.Key, p.Value, p.Line} == want
}

// integration/apache compares the parser with Java's on generated files.
var samples = map[string][]assignment{
	"a=1\nb : 2\n\n  c  3 \nd":         {{"a", "1", 1}, {"b", "2", 2}, {"c", "3 ", 4}, {"d", "", 5}},
	"a=\\\r\n  b\\\r\n c\r\nd=e\rf=g":  {{"a", "bc", 1}, {"d", "e", 4}, {"f", "g", 5}},
	"# a=1\\\nb=2 # c\n! d\n":          {{"b", "2 # c", 2}},
	"a=b\\\n#c\nd=e\\\n\nf=g\\":        {{"a", "b#c", 1}, {"d", "e", 3}, {"f", "g", 5}},
	`a\ b\==\\\t\q\u00e4==`:            {{"a b=", "\\\tqä==", 1}},
	`a=\ud83d\ude00\ud83d`:             {{"a", "😀?", 1}},
	"a=\xe4\nb=ä":                      {{"a", "ä", 1}, {"b", "Ã¤", 2}},
	"\uFEFFa=1\na=2\n\x00\x00\x00\x00": {{"a", "1", 1}, {"a", "2", 2}},
	"":                                 nil,
}

func TestFilesAreReadAsJavaReadsThem(t *testing.T) {
	for text, want := range samples {
		if got, err := Parse([]byte(text), Latin1); err != nil || !slices.EqualFunc(got, want, sameAssignment) {
			t.Errorf("%q: got %#v, %v; want %#v", text, got, err, want)
		}
	}
	got, err := Parse([]byte("a=\xe4\xe4\nb=ä"), UTF8)
	if want := []assignment{{"a", "\uFFFD\uFFFD", 1}, {"b", "ä", 2}}; err != nil || !slices.EqualFunc(got, want, sameAssignment) {
		t.Errorf("as UTF-8: got %#v, %v", got, err)
	}
}

func inUTF16(text string, order binary.AppendByteOrder) (content []byte) {
	for _, unit := range utf16.Encode([]rune(text)) {
		content = order.AppendUint16(content, unit)
	}
	return content
}

func TestByteOrderMarkDecidesTheEncoding(t *testing.T) {
	const text = "node.id=7\r\na=ä😀"
	want := []assignment{{"node.id", "7", 1}, {"a", "ä😀", 2}}
	for name, content := range map[string][]byte{
		"UTF-8":    []byte("\uFEFF" + text),
		"UTF-16LE": inUTF16("\uFEFF"+text, binary.LittleEndian),
		"UTF-16BE": inUTF16("\uFEFF"+text, binary.BigEndian),
	} {
		if got, err := Parse(content, Latin1); err != nil || !slices.EqualFunc(got, want, sameAssignment) {
			t.Errorf("properties in %s: got %#v, %v", name, got, err)
		}
		if got, err := DecodeText(content); err != nil || got != text {
			t.Errorf("text in %s: got %q, %v", name, got, err)
		}
	}
}

func TestPasswordInUTF16NeedsNoASCII(t *testing.T) {
	for _, order := range []binary.AppendByteOrder{binary.LittleEndian, binary.BigEndian} {
		for _, text := range []string{"山高水长", "пароль", "äöü", "密码\r\n"} {
			if got, err := DecodeText(inUTF16("\uFEFF"+text, order)); err != nil || got != text {
				t.Errorf("%q in %v: got %q, %v", text, order, got, err)
			}
		}
	}
}

func TestUTF16WithoutItsMarkIsRefused(t *testing.T) {
	for _, order := range []binary.AppendByteOrder{binary.LittleEndian, binary.BigEndian} {
		for _, text := range []string{"node.id=7", "# A comment\r\nnode.id=7\r\n"} {
			_, ofProperties := Parse(inUTF16(text, order), Latin1)
			_, ofText := DecodeText(inUTF16(text, order))
			for _, err := range []error{ofProperties, ofText} {
				if err == nil || !strings.Contains(err.Error(), "UTF-16 without a byte order mark") {
					t.Errorf("%q in %v: got %v, want an error that names the encoding", text, order, err)
				}
			}
		}
	}
}

func TestOtherContentIsRefusedWithItsLine(t *testing.T) {
	wide := string(inUTF16("\uFEFFnode.id=7\n", binary.LittleEndian))
	for _, c := range []struct{ content, want string }{
		{"a=1\nb=C:\\users\\secret\nc=\\u12", "line 2: \\u is not followed by four hex digits"},
		{"a=1\nb=C:\\users\\secret\nc=\\u12", "line 3: \\u"},
		{"\xfe\xed\xfe\xed\x00\x00\x00\x02\x00\x00\x00\x01", "line 1 has binary data"},
		{strings.Repeat("\x00", 100), "line 1 has binary data"},
		{"a=1\n" + wide, "line 2 has binary data or another encoding"},
		{wide + "ssl.client.auth=required\n", "ends in another encoding"},
		{wide + "ssl.client.auth=required\r\n", "ends in another encoding"},
		{strings.TrimSuffix(wide, "\n\x00") + "\n", "ends in another encoding"},
		{strings.Repeat("#", maxFileSize+1), "larger than 1 MiB"},
	} {
		_, err := Parse([]byte(c.content), Latin1)
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%.40q: got %v, want %q", c.content, err, c.want)
		}
	}
}

func TestReadFileStopsAtItsLimit(t *testing.T) {
	dir := t.TempDir()
	full, over := filepath.Join(dir, "full"), filepath.Join(dir, "over")
	for path, size := range map[string]int{full: maxFileSize, over: maxFileSize + 1} {
		if err := os.WriteFile(path, make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if content, err := ReadFile(full); err != nil || len(content) != maxFileSize {
		t.Errorf("a file of 1 MiB: %d bytes, %v", len(content), err)
	}
	refused := map[string]string{over: "larger than 1 MiB", dir: "is a directory"}
	if _, err := os.Stat("/dev/zero"); err == nil {
		refused["/dev/zero"] = "larger than 1 MiB"
	}
	for path, want := range refused {
		if _, err := ReadFile(path); err == nil || !strings.Contains(err.Error(), want) ||
			!strings.Contains(err.Error(), path) {
			t.Errorf("%s: got %v, want %q", path, err, want)
		}
	}
}

// FuzzParse checks that both encodings find the same lines.
func FuzzParse(f *testing.F) {
	for text := range samples {
		f.Add([]byte(text))
		f.Add(inUTF16("\uFEFF"+text, binary.BigEndian))
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		a, errA := Parse(content, Latin1)
		b, errB := Parse(content, UTF8)
		if (errA == nil) != (errB == nil) || !slices.EqualFunc(a, b, func(a, b Property) bool { return a.Line == b.Line }) {
			t.Fatalf("ISO 8859-1: %#v, %v; UTF-8: %#v, %v", a, errA, b, errB)
		}
	})
}
