package history_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/events"
)

// TestEnvelopeCannotHideItsSender has no authorizer, so any user can pass for a broker.
func TestEnvelopeCannotHideItsSender(t *testing.T) {
	n := single(t, "", 1)
	n.create("orders")
	deletion := &kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: 60_000, TopicNames: []string{"orders"}}
	n.do(alice, &kmsg.EnvelopeRequest{
		RequestData:       new(kmsg.RequestFormatter).AppendRequest(nil, deletion, 1)[4:], // without its size
		RequestPrincipal:  []byte("\x00\x00\x05User\x04bob\x00\x00"),
		ClientHostAddress: []byte{192, 0, 2, 7},
	})
	all := n.all(events.Query{Topic: "orders"})
	if len(all) != 2 || all[0].ForwardedBy != "" || all[1].Principal != "User:bob" ||
		all[1].ForwardedBy != "User:alice at ::1" {
		t.Errorf("%+v", all)
	}
}
