package keystore

import (
	"os"
	"path/filepath"
	"testing"
)

// The tests of the package ssl compare the stores with Kafka's reading of them.
const stores = "../../testdata/stores/"

func TestCutOffStoresAreRefused(t *testing.T) {
	for _, name := range []string{"both.jks", "both.jceks", "both.pkcs12", "ca-first.pkcs12"} {
		content, err := os.ReadFile(stores + name)
		if err != nil {
			t.Fatal(err)
		}
		if s, err := Read(content, ""); err != nil || len(s.Keys) != 1 {
			t.Fatalf("%s: %d keys, %v", name, len(s.Keys), err)
		}
		for n := range len(content) {
			if _, err := Read(content[:n], ""); err == nil {
				t.Errorf("%s opens with %d of %d bytes", name, n, len(content))
			}
		}
	}
}

// FuzzRead looks for panics.
func FuzzRead(f *testing.F) {
	files, _ := filepath.Glob(stores + "*") // the pattern is valid
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(content)
	}
	f.Fuzz(func(_ *testing.T, content []byte) {
		binary, _ := Read(content, "")
		text, _ := ReadPEM(content)
		for _, key := range append(binary.Keys, text.Keys...) {
			key.Open("key-pw")
		}
	})
}
