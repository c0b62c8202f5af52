package node_test

import (
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/node"
	"yakt/integration/harness"
	"yakt/wire"
)

// twoListeners has client certificates on the first listener, and a login on the second.
const twoListeners = `
controller.listener.names=CONTROLLER,ADMIN
listeners=CONTROLLER://10.0.0.1:9093,ADMIN://10.0.0.1:9094
advertised.listeners=CONTROLLER://k1.example.net:9093
listener.security.protocol.map=CONTROLLER:SSL,ADMIN:SASL_SSL
listener.name.admin.sasl.enabled.mechanisms=SCRAM-SHA-512
`

func TestEachListenerHasItsOwnSecurity(t *testing.T) {
	t.Parallel()
	ca := harness.NewCA(t)
	file := cmdtest.SecureFile(t, ca) + twoListeners
	ofController, _ := ca.Pair(t, "controller")
	s, settings := cmdtest.Security(t, file), cmdtest.Settings(t, file)
	if s.Addr != "10.0.0.1:9093" || s.TLS == nil || s.SASL != nil ||
		!s.IsController(wire.Peer{Certificate: "User:controller", Leaf: ofController}) {
		t.Errorf("the first listener: %+v", s.Listener)
	}
	if len(s.Others) != 1 {
		t.Fatalf("%d further listeners", len(s.Others))
	}
	admin := s.Others[0]
	if admin.ListenerName != "ADMIN" || admin.Addr != "10.0.0.1:9094" || admin.TLS == nil ||
		admin.SASL == nil {
		t.Errorf("the second listener: %+v", admin)
	}
	if len(settings.Ignored) > 0 {
		t.Errorf("ignored keys %q", settings.Ignored)
	}
	settings.OtherListeners[0].Advertise = admin.Addr // as after its port is open
	r, err := node.RegistrationOf(&settings)
	if err != nil {
		t.Fatal(err)
	}
	if l := r.Listeners; len(l) != 2 || l[0].Host != "k1.example.net" || l[0].SecurityProtocol != 1 ||
		l[1].Name != "ADMIN" || l[1].Port != 9094 || l[1].SecurityProtocol != 3 {
		t.Errorf("registered endpoints %+v", l)
	}
}

func TestIncompleteListenersAreRefused(t *testing.T) {
	t.Parallel()
	file := cmdtest.SecureFile(t, harness.NewCA(t)) + twoListeners
	for line, want := range map[string]string{
		"listeners=CONTROLLER://10.0.0.1:9093":             "add ADMIN://HOST:PORT",
		"controller.listener.names=CONTROLLER":             "ADMIN is not the controller listener",
		"controller.listener.names=CONTROLLER,ADMIN,admin": "lists ADMIN twice",
		"listener.security.protocol.map=CONTROLLER:SSL":    "add ADMIN:SSL",
		"listener.name.admin.sasl.enabled.mechanisms=":     "the listener ADMIN uses SASL_SSL",
	} {
		_, err := cmdtest.ParseSettings(t, file+line)
		t.Run(line, func(t *testing.T) { cmdtest.CheckRefused(t, err, want) })
	}
	_, err := cmdtest.ParseSettings(t, strings.ReplaceAll(file, "SASL_SSL", "SSL"), "--listener-name", "admin")
	cmdtest.CheckRefused(t, err, "ADMIN")
}
