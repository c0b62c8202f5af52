package writer

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/records"
)

func TestUnwritableRecordsAreRefused(t *testing.T) {
	f := start(t, nil)
	config := func(name, value string) records.Record {
		return &records.Config{ResourceType: 4, ResourceName: name, Name: "a", Value: &value}
	}
	text := strings.Repeat("x", 32000)
	var tooMany []records.Record
	for range maxTransactionBytes / len(text) {
		tooMany = append(tooMany, config(text, text))
	}
	for want, recs := range map[*kerr.Error][]records.Record{
		kerr.InvalidRequest:  {config(strings.Repeat("x", 1<<16), text)},
		kerr.PolicyViolation: tooMany,
	} {
		if refused := f.write(recs...); refused == nil || refused.Err != want {
			t.Errorf("the answer is %v, want %v", refused, want)
		}
	}
	f.register(11, 9092)
}
