package harness

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"os"
	"testing"
)

func TestApachesJSONOfEachRecordIsParsed(t *testing.T) {
	file, err := os.Open("../../records/testdata/records.jsonl.gz")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	lines, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}

	types := map[string]bool{}
	for vectors := json.NewDecoder(lines); vectors.More(); {
		var v struct {
			Type    string
			Version int16
			JSON    json.RawMessage
		}
		if err := vectors.Decode(&v); err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(v.JSON, []byte("NaN")) || bytes.Contains(v.JSON, []byte("Infinity")) {
			continue // encoding/json reads no such numbers, and no quota may have them.
		}
		types[v.Type] = true
		if _, err := ParseRecord(v.Type, v.Version, v.JSON); err != nil {
			t.Errorf("%.500v", err)
		}
	}
	if len(types) < 27 {
		t.Errorf("the file has only %d types of records", len(types))
	}
}
