package controller

import (
	"bytes"
	"context"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/observers/shared"
	"yakt/records"
	"yakt/wire/reply"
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
	deferred, ok := resp.(reply.Deferred)
	if !ok || resp.Key() != req.Key() {
		t.Fatalf("the response is a %T", resp)
	}
	if large := deferred.Body.(*shared.LargeResponse); large.Host != "2001:db8::/64" {
		t.Errorf("the response takes the turns of %s, not of the client's network", large.Host)
	}
	if got := resp.AppendTo(nil); !bytes.Equal(got, want) {
		t.Errorf("%d bytes instead of %d", len(got), len(want))
	}
	c.writer.Restore(new(image.Image))
	if got := resp.AppendTo(nil); len(got) > len(want)/100 {
		t.Errorf("%d bytes from an old image, which a waiting response must not keep in memory", len(got))
	}
	cancel()
	if got := resp.AppendTo(nil); got != nil {
		t.Errorf("%d bytes for a closed connection", len(got))
	}
}
