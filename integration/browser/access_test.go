package browser

import (
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// startWithAuthorizer starts a node on which the test and the browser are super users.
func startWithAuthorizer(t testing.TB) *harness.Yakt {
	t.Helper()
	return harness.StartYakt(t, "--override", "super.users=User:ANONYMOUS",
		"--override", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
}

// createACL takes the permission, principal, operation, resource type, pattern type and resource name.
func createACL(t testing.TB, y *harness.Yakt, fields ...any) {
	t.Helper()
	y.Send(t, "POST", "/v1/acls", fmt.Sprintf(
		`{"permissionType":%q,"principal":%q,"operation":%q,"resourceType":%q,"patternType":%q,"resourceName":%q}`, fields...))
}

func TestPageShowsACLsQuotasAndUsers(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	const markup = `<img src=x><b>&amp;</b>`
	c := startChromium(t, profile{})
	y := startWithAuthorizer(t)
	register(t, y, 101, "left")

	c.open(t, "http://"+y.Addr+"/")
	c.waitText(t, "#access", "There are no ACLs.")
	createACL(t, y, "ALLOW", "User:alice", "WRITE", "TOPIC", "PREFIXED", "shop.")
	createACL(t, y, "ALLOW", "User:CN=billing,OU=payments,O=Example Corporation,C=DE", "DESCRIBE_CONFIGS", "TOPIC", "PREFIXED", "shop.")
	createACL(t, y, "DENY", "User:*", "DELETE", "TOPIC", "LITERAL", "*")
	createACL(t, y, "ALLOW", "User:alice", "READ", "GROUP", "PREFIXED", "*")
	createACL(t, y, "ALLOW", "User:"+markup, "READ", "GROUP", "LITERAL", markup)
	y.Send(t, "POST", "/v1/acls", `{"permissionType":"ALLOW","principal":"User:bob","operation":"IDEMPOTENT_WRITE",
		"resourceType":"CLUSTER","resourceName":"kafka-cluster","host":"2001:db8:0:0:0:0:0:1"}`)
	c.waitText(t, "#access", "Topics with the prefix shop.", "All topics", "DENY DELETE", "Groups with the prefix *",
		"Group "+markup, "User:"+markup, "2001:db8")
	c.waitFor(t, "document.querySelectorAll('img, b').length", "0")
	c.checkLayout(t, "acls", "#access")

	// A topic has the ACLs for its name, for its prefixes and for all topics, on pages of their own.
	ask(t, y, "test", topics(101, "shop.orders"))
	createACL(t, y, "ALLOW", "User:"+markup, "READ", "TOPIC", "LITERAL", "shop.orders")
	c.waitText(t, "#topics", "shop.orders")
	c.click(t, "#topics", "shop.orders")
	c.waitText(t, "#topic-acls", "All topics", "Topics with the prefix shop.", "Topic shop.orders", "User:"+markup)
	y.Send(t, "POST", "/v1/acls", `{"permissionType":"ALLOW","principal":"User:bob","operation":"DELETE",
		"resourceType":"CLUSTER","resourceName":"kafka-cluster"}`)
	c.waitText(t, "#topic-acls", "User:bob may delete the topic", "yakt protect shop.orders")
	c.waitFor(t, "document.querySelectorAll('#topic-acls tbody tr').length", "7") // Three resources and four ACLs.
	c.waitFor(t, "document.querySelectorAll('img, b').length", "0")
	c.checkLayout(t, "topic-acls", "#topic")
	for i := range 12 {
		createACL(t, y, "ALLOW", fmt.Sprint("User:reader", 10+i), "READ", "TOPIC", "LITERAL", "shop.orders")
	}
	c.waitText(t, "#topic-acls", "Page 1 of 2")
	c.click(t, "#topic-acls", "Next")
	c.waitText(t, "#topic-acls", "Page 2 of 2", "User:reader21")
	c.press(t, "Escape")

	c.click(t, "#access", "Quotas")
	c.waitText(t, "#access", "There are no client quotas.")
	y.Send(t, "PATCH", "/v1/quotas?user=alice", `{"quotas":{"producer_byte_rate":1048576,"request_percentage":0.0001}}`)
	y.Send(t, "PATCH", "/v1/quotas?defaultUser=true&clientId="+url.QueryEscape(markup), `{"quotas":{"controller_mutation_rate":5}}`)
	y.Send(t, "PATCH", "/v1/quotas?ip=10.0.0.1", `{"quotas":{"connection_creation_rate":20}}`)
	c.waitText(t, "#access", "User alice", "1\u00a0MiB/s", "0.0001%", "Default user", "Client id "+markup, "IP address 10.0.0.1", "20/s")
	c.waitFor(t, "document.querySelectorAll('img, b').length", "0")
	c.checkLayout(t, "quotas", "#access")

	c.click(t, "#access", "Users")
	c.waitText(t, "#access", "There are no SCRAM users.")
	for _, name := range []string{"alice", markup, strings.Repeat("long", 200)} {
		req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
		req.Upsertions = []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			{Name: name, Mechanism: 2, Iterations: 4096, Salt: []byte("salt"), SaltedPassword: make([]byte, 64)},
		}
		ask(t, y, "test", req)
	}
	c.waitText(t, "#access", "alice", markup, "longlong", "SCRAM-SHA-512", "4,096 iterations")
	c.waitFor(t, "document.querySelectorAll('img, b').length", "0")
	c.checkLayout(t, "users", "#access")

	// The search stays from tab to tab, and the back button returns to the previous one.
	c.run(t, "document.getElementById('access-search').focus()")
	c.press(t, "a", "l", "i")
	c.waitRows(t, "#access", "alice")
	c.click(t, "#access", "ACLs")
	c.waitText(t, "#access", "3 found", "User:alice", "DENY DELETE") // The third applies to any name.
	c.run(t, "history.back()")
	c.waitText(t, "#access [aria-current]", "Users")
	c.waitRows(t, "#access", "alice")
}

func TestPagePagesThroughManyACLs(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	c := startChromium(t, profile{})
	y := startWithAuthorizer(t)
	for i := range 20 {
		req := kmsg.NewPtrCreateACLsRequest()
		req.Version = 3
		for j := range 5000 {
			req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
				ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: fmt.Sprintf("t%05d", 5000*i+j),
				ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Principal: "User:alice", Host: "*",
				Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
			})
		}
		ask(t, y, "test", req)
	}

	c.open(t, "http://"+y.Addr+"/")
	c.waitText(t, "#access", "100,000", "t00000", "Page 1 of 6,667")
	c.click(t, "#access", "Next")
	c.waitText(t, "#access", "t00015", "Page 2 of")
	c.waitFor(t, "document.querySelectorAll('#access *').length < 500", "true")
	c.checkLayout(t, "many-acls", "#access")
	c.click(t, "#access", "Quotas")
	c.waitText(t, "#access", "There are no client quotas.")
	c.open(t, "http://"+y.Addr+"/?find=t5432")
	c.waitText(t, "#access", "10 found", "t54320", "t54329")
}

func TestPageSaysThatThereIsNoAuthorizer(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	c := startChromium(t, profile{})
	y := harness.StartYakt(t)
	c.open(t, "http://"+y.Addr+"/?access=constructor")
	c.waitText(t, "#access", "no authorizer", "authorizer.class.name")
	c.checkLayout(t, "no-authorizer", "#access")
}

func TestPageShowsWhatEachPermissionAllows(t *testing.T) {
	tier.Soak(t, "browser")
	t.Parallel()
	files := harness.NewSecured(t, "scram")
	c := startChromium(t, profile{ca: files.CA, user: files.Login(t, "alice").User})
	y := harness.LaunchYakt(t, harness.FreeAddr(t), filepath.Join(harness.TempDir(t), "yakt"),
		append(files.AddUsers(), "--config", files.File("controller"))...)
	y.Login = files.Login(t, "admin")
	y.WaitReady(t)
	register(t, y, 101, "left")
	ask(t, y, "test", topics(101, "orders"))
	createACL(t, y, "ALLOW", "User:alice", "DESCRIBE", "TOPIC", "LITERAL", "orders")

	// A link that sorts by size still gives the list.
	const denied, noSizes = "You are not authorized to see this", "You need DESCRIBE on the cluster to see sizes."
	c.open(t, "https://"+y.Addr+"/?sort=-size")
	c.waitText(t, "#topics", "orders", noSizes, "Unknown", "if you lack DESCRIBE_CONFIGS")
	c.waitText(t, "#verdict", "Signed in as User:alice")
	c.waitText(t, "#access", denied)
	c.checkLayout(t, "no-permission", "#topics")
	c.click(t, "#topics", "orders")
	c.waitText(t, "#topic", "Partitions", noSizes, "not authorized to describe the configs", "cluster to see ACLs",
		"You need DESCRIBE_CONFIGS on the topic to see whether")

	// The configs of a topic need no permission on the cluster.
	createACL(t, y, "ALLOW", "User:alice", "DESCRIBE_CONFIGS", "TOPIC", "LITERAL", "orders")
	c.waitText(t, "#topic", noSizes, "retention.ms", "Guarantee", "Outside", "only one replica")
	c.press(t, "Escape")

	createACL(t, y, "ALLOW", "User:alice", "DESCRIBE", "CLUSTER", "LITERAL", "kafka-cluster")
	c.waitText(t, "#topics", "On disk")
	c.waitText(t, "#access", "Topic orders", "User:alice")
	c.click(t, "#access", "Users")
	c.waitText(t, "#access", "admin", "SCRAM-SHA-")
	c.click(t, "#access", "Quotas")
	c.waitText(t, "#access", denied)

	// No refusal precedes this load.
	c.open(t, "https://"+y.Addr+"/")
	c.waitText(t, "#verdict", "Signed in as User:alice")
}
