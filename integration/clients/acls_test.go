package clients

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// TestACLsAreCreatedDescribedAndDeleted also restarts the controller, because ACLs must survive.
func TestACLsAreCreatedDescribedAndDeleted(t *testing.T) {
	t.Parallel()
	y := withProperties(t, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:ANONYMOUS")
	client, ctx := admin(t, y)
	ofAlice := func() *kadm.ACLBuilder {
		return kadm.NewACLs().Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).
			Operations(kadm.OpRead, kadm.OpWrite).Allow("User:alice").AllowHosts("10.0.0.1")
	}
	created, err := client.CreateACLs(ctx, ofAlice())
	if err != nil || len(created) != 2 || created[0].Err != nil || created[1].Err != nil {
		t.Fatalf("%+v, %v", created, err)
	}
	y.Kill()
	y.Start(t)
	count := func() (n int) {
		t.Helper()
		described, err := client.DescribeACLs(ctx, ofAlice())
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range described {
			if d.Err != nil {
				t.Fatalf("%+v", d)
			}
			n += len(d.Described)
		}
		return n
	}
	if n := count(); n != 2 {
		t.Errorf("%d ACLs after a restart, want 2", n)
	}
	deleted, err := client.DeleteACLs(ctx, ofAlice())
	if err != nil || len(deleted) != 2 || len(deleted[0].Deleted) != 1 || len(deleted[1].Deleted) != 1 {
		t.Errorf("%+v, %v", deleted, err)
	}
	if n := count(); n != 0 {
		t.Errorf("%d ACLs remain", n)
	}
}
