package brokerinfo

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"yakt/controller/image"
	"yakt/records"
)

func TestBrokerBeforeKafka43SendsItsOwnDefaultFactor(t *testing.T) {
	for name, test := range map[string]struct {
		release string
		file    map[string]string
		err     error
		want    bool
	}{
		"an old broker":             {release: "4.2", want: true},
		"a current one":             {release: "4.3"},
		"a chosen factor":           {release: "4.2", file: map[string]string{defaultFactorKey: "1"}},
		"no automatic topics":       {release: "4.2", file: map[string]string{autoCreateKey: "false"}},
		"explicit automatic topics": {release: "3.9", file: map[string]string{autoCreateKey: "true"}, want: true},
		"unreadable configs":        {release: "4.2", err: errors.New("denied"), want: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			level, err := records.ParseMetadataVersion(test.release)
			if err != nil {
				t.Fatal(err)
			}
			edit := new(image.Image).Edit()
			edit.Replay(&records.RegisterBroker{
				BrokerID: 1, IncarnationID: records.UUID{1},
				Features: []records.FeatureRange{{Name: records.FeatureMetadataVersion, Max: int16(level)}},
			}, 0)
			img := edit.Image()

			cache := NewConfigCache(func(context.Context, *image.Broker) (Configs, error) {
				return Configs{Static: test.file}, test.err
			}, slog.New(slog.DiscardHandler))
			for range 60 {
				cache.Refresh(img, time.Now())
				time.Sleep(time.Second) // in virtual time
			}
			if got := cache.WithOwnDefaultFactor(img); (got != nil) != test.want {
				t.Errorf("%s: got the brokers %v", name, got)
			}
		})
	}
}
