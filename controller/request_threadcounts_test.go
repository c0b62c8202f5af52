package controller

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestThreadCountChangesAsFarAsTheBrokersCanFollow(t *testing.T) {
	type step struct {
		count    string // An empty one deletes the config.
		accepted bool
	}
	for name, test := range map[string]struct {
		file  map[string]string
		err   error
		steps []step
	}{
		"default": {steps: []step{{"17", false}, {"16", true}, {"32", true}, {"", false}, {"16", true}, {"", true}}},
		"in the file": {
			file:  map[string]string{"num.io.threads": "40"},
			steps: []step{{"12", false}, {"20", true}},
		},
		"unknown": {err: errors.New("refused"), steps: []step{{"9", false}}},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := startWithOrders(t, func(cfg *Config) {
				answerWithFile(cfg, func() (map[string]string, error) { return test.file, test.err })
			})
			for _, s := range test.steps {
				change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: "num.io.threads", Value: &s.count}
				if s.count == "" {
					change.Op = kmsg.IncrementalAlterConfigOpDelete
				}
				resp := handle[*kmsg.IncrementalAlterConfigsResponse](t, c, &kmsg.IncrementalAlterConfigsRequest{
					Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
						ResourceType: kmsg.ConfigResourceTypeBroker,
						Configs:      []kmsg.IncrementalAlterConfigsRequestResourceConfig{change},
					}},
				})
				if code := resp.Resources[0].ErrorCode; (code == 0) != s.accepted {
					t.Errorf("%s: %+v gets the code %d", name, s, code)
				}
			}
		})
	}
}
