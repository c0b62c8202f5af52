package controller

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/report"
)

func TestClientOfABrokerLearnsItsIdentityAndNothingElse(t *testing.T) {
	closed, _ := access.New("User:broker", "")
	c, _ := startWith(t, func(cfg *Config) { cfg.Settings.Authorizer = closed })
	req := describeQuorumRequest()
	req.UnknownTags.Set(report.ClientTag, nil)

	outer, err := c.Handle(t.Context(), access.Caller{Principal: "User:broker", Host: "10.0.0.1"}, forward(req))
	if err != nil {
		t.Fatal(err)
	}
	resp := outer.(*envelopeResponse).inner.(*kmsg.DescribeQuorumResponse)
	var identity string
	resp.UnknownTags.Each(func(_ uint32, value []byte) { identity += string(value) })
	if identity != `{"principal":"User:ANONYMOUS","host":"127.0.0.1"}` || len(resp.Topics)+len(resp.Nodes) > 0 {
		t.Errorf("got %s in %+v", identity, resp)
	}
}
