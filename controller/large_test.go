package controller

import (
	"bytes"
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
	"yakt/wire/shares"
)

func TestAddressesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var order []string
		var all turns
		work := func(host string) {
			if err := all.begin(t.Context(), host); err != nil {
				t.Error(err)
			}
			time.Sleep(time.Second) // virtual time
			order = append(order, host)
			all.end()
		}
		for range max(1, runtime.GOMAXPROCS(0)/2) - 1 { // one turn remains
			if err := all.begin(t.Context(), "other"); err != nil {
				t.Fatal(err)
			}
		}
		for _, host := range []string{"a", "a", "a", "a", "b", "c", "c"} {
			go work(host)
			synctest.Wait()
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		for _, host := range []string{"b", "d"} {
			if all.begin(ctx, host) == nil {
				t.Errorf("%s has a turn after its context ended", host)
			}
		}
		time.Sleep(10 * time.Second)
		synctest.Wait()
		if got := strings.Join(order, ""); got != "aabcaca" {
			t.Errorf("the order is %s, want aabcaca", got)
		}
		if len(all.waiting) > 0 {
			t.Errorf("%d addresses still wait", len(all.waiting))
		}
	})
}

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
		large := &largeResponse{Response: empty, ctx: t.Context(), turns: new(turns), build: func() kmsg.Response {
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
