package controller

import (
	"bytes"
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/fair"
	"yakt/records"
	"yakt/wire/shares"
)

func TestLargeResponseIsBuiltWhenEncoded(t *testing.T) {
	all := []records.Record{&records.FeatureLevel{
		Name: records.FeatureMetadataVersion, Level: int16(records.DefaultMetadataVersion),
	}}
	for i := range 4000 {
		name, id := fmt.Sprintf("%0100d", i), records.UUID{0: byte(i), 1: byte(i >> 8), 15: 200}
		all = append(all, &records.Topic{Name: name, TopicID: id})
	}
	c := written(t, all)
	req := kmsg.NewPtrMetadataRequest()
	req.Version = 12
	complete, err := c.Handle(t.Context(), access.Caller{}, req)
	if err != nil {
		t.Fatal(err)
	}
	want := complete.AppendTo(nil)

	ctx, cancel := context.WithCancel(t.Context())
	finish, _ := c.Begin(ctx, access.Caller{Host: "2001:db8::1"}, req)
	resp, err := finish()
	if err != nil {
		t.Fatal(err)
	}
	large, ok := resp.(*largeResponse)
	if !ok || resp.Key() != req.Key() {
		t.Fatalf("the response is a %T", resp)
	}
	if large.host != "2001:db8::/64" {
		t.Errorf("the response takes the turns of %s, not of the client's network", large.host)
	}
	if got := resp.AppendTo(nil); !bytes.Equal(got, want) {
		t.Errorf("%d bytes instead of %d", len(got), len(want))
	}
	c.committed.restore(new(image.Image))
	if got := resp.AppendTo(nil); len(got) > len(want)/100 {
		t.Errorf("%d bytes from an old image, which a waiting response must not keep in memory", len(got))
	}
	cancel()
	if got := resp.AppendTo(nil); got != nil {
		t.Errorf("%d bytes for a closed connection", len(got))
	}
}

func TestLargeResponseWaitsForOtherKindsOfWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limit := shares.Processors().Limit()
		for range limit {
			if err := shares.TakeProcessor(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		var built atomic.Bool
		empty := kmsg.NewPtrMetadataResponse()
		large := &largeResponse{Response: empty, ctx: t.Context(), gate: new(fair.Gate), build: func() kmsg.Response {
			built.Store(true)
			return empty
		}}
		go large.AppendTo(nil)
		synctest.Wait()
		early := built.Load()
		for range limit {
			shares.ReturnProcessor()
		}
		synctest.Wait()
		if early || !built.Load() {
			t.Errorf("built without a free processor: %v, with one: %v", early, built.Load())
		}
	})
}
