package clients

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestSecureControllersKnowTheirClients starts three controllers with the files of secure Apache
// controllers. A client connects to each of them.
func TestSecureControllersKnowTheirClients(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	for _, method := range harness.SecureMethods {
		t.Run(method, func(t *testing.T) {
			s := harness.NewSecured(t, method)
			q := s.StartQuorum(t, harness.ListController)
			harness.StartFakeBroker(t, q.Nodes[0], 101)
			as := func(login harness.Login, node int) *harness.Yakt {
				return &harness.Yakt{Addr: q.Nodes[node].Addr, Login: login}
			}
			alice := s.Login(t, "alice")
			for i := range q.Nodes {
				client, ctx := admin(t, as(alice, i))
				_, err := client.CreateTopic(ctx, 1, 1, nil, "orders")
				if !errors.Is(err, kerr.TopicAuthorizationFailed) {
					t.Errorf("alice creates a topic through node %d without an ACL: %v", i+1, err)
				}
			}
			client, ctx := admin(t, q.Nodes[0])
			acl := kadm.NewACLs().Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).
				Operations(kadm.OpCreate).Allow("User:alice").AllowHosts()
			if created, err := client.CreateACLs(ctx, acl); err != nil || len(created) != 1 || created[0].Err != nil {
				t.Fatalf("%+v, %v", created, err)
			}
			client, ctx = admin(t, as(alice, 1))
			if _, err := client.CreateTopic(ctx, 1, 1, nil, "orders"); err != nil {
				t.Errorf("alice creates a topic with an ACL: %v", err)
			}

			// With TLS 1.3, the refusal arrives after the client's own handshake.
			stranger := harness.Login{TLS: s.Client(t, "")}
			if conn, err := as(stranger, 2).Dial(ctx, "stranger"); err == nil {
				defer conn.Close()
				metadata := kmsg.NewPtrMetadataRequest()
				metadata.SetVersion(12)
				if resp, err := conn.Request(metadata); err == nil {
					t.Errorf("a client without credentials gets a response: %+v", resp)
				}
			}
		})
	}
}
