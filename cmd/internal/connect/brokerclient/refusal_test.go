package brokerclient_test

import (
	"crypto/tls"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/transport"
	"yakt/integration/harness"
	"yakt/records"
)

func TestOnlyFailuresThatNeedAnOperatorAreRefusals(t *testing.T) {
	ca := harness.NewCA(t)
	valid := ca.Client(t, "broker")
	for name, tc := range map[string]struct {
		broker                        *mockListener
		manual, renamed, closed, want bool
	}{
		"a dummy":                     {broker: &mockListener{tls: valid}, manual: true, want: true},
		"no such listener":            {broker: &mockListener{tls: valid}, renamed: true, want: true},
		"a certificate of another CA": {broker: &mockListener{tls: harness.NewCA(t).Client(t, "broker")}, want: true},
		"an alert in the handshake":   {broker: &mockListener{tls: new(tls.Config)}, want: true},
		"a wrong password":            {broker: &mockListener{tls: valid, loginCode: kerr.SaslAuthenticationFailed.Code}, want: true},
		"a closed port":               {broker: &mockListener{tls: valid}, closed: true},
		"a broker that hangs up":      {broker: &mockListener{}},
	} {
		b := brokerAt(tc.broker.start(t, "INTERNAL", saslSSL))
		switch {
		case tc.manual:
			b.IncarnationID = records.ZeroUUID
		case tc.renamed:
			b.EndPoints[0].Name = "EXTERNAL"
		case tc.closed:
			tc.broker.received()
		}
		if _, err := askDirs(t, onInternal, credentials(t, ca), b); err == nil || transport.IsRefusal(err) != tc.want {
			t.Errorf("%s: expected an error for which IsRefusal is %t: %v", name, tc.want, err)
		}
	}
}

func TestBrokerWithoutFetchRefusesToTellEpochs(t *testing.T) {
	var open mockListener
	l, _ := logDirs(t, "", "")
	if _, err := l.AskEpochs(t.Context(), brokerAt(open.start(t, "A", plaintext)), kmsg.NewPtrFetchRequest()); !transport.IsRefusal(err) {
		t.Errorf("expected a refusal: %v", err)
	}
}
