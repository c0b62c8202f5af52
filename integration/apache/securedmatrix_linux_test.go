package apache

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestNoCallerMayDoMoreThanAtApachesController gives Apache's controller and YAKt the same properties, users and ACLs. Whatever
// Apache's refuses a caller over Kafka's protocol, YAKt must refuse on each of its interfaces. With -v it prints the matrix.
func TestNoCallerMayDoMoreThanAtApachesController(t *testing.T) {
	tier.Soak(t, "oracles")
	needJava(t)
	for _, protocol := range []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"} {
		for _, authorizer := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s,authorizer=%v", protocol, authorizer), func(t *testing.T) {
				p := startSecuredPair(t, securedSetup{protocol, authorizer, harness.NewCA(t), harness.NewCA(t)})
				everything := aclOnCluster(kmsg.ACLOperationAll, kmsg.ACLPermissionTypeAllow)

				// These two show that the attempts can succeed.
				p.setACLs(t, theAdmin, everything)
				if atApache, atYakt := p.compare(t, theAdmin); atApache != allDeeds || !atYakt.read || !atYakt.change || !atYakt.backUp {
					t.Fatalf("the administrator may do %+v at Apache's controller, and %+v at YAKt", atApache, atYakt)
				}
				if protocol != "SASL_SSL" { // Controllers cannot log in at each other with SCRAM.
					p.mustJoin(t, theController)
				}

				p.setACLs(t, theStranger)
				p.compare(t, theStranger)

				onTopics := everything
				onTopics.ResourceType, onTopics.ResourceName = kmsg.ACLResourceTypeTopic, "orders"
				p.setACLs(t, theApp, onTopics)
				p.compare(t, theApp)

				p.setACLs(t, theBroker, aclOnCluster(kmsg.ACLOperationClusterAction, kmsg.ACLPermissionTypeAllow),
					aclOnCluster(kmsg.ACLOperationDescribe, kmsg.ACLPermissionTypeAllow))
				if _, atYakt := p.compare(t, theBroker); !atYakt.backUp {
					t.Error("the permissions that the manual names are not enough for a backup")
				}

				p.setACLs(t, theRemoved, everything)
				p.joinAndRemove(t, theRemoved)
				p.addAndRemove(t, theRemoved)
				p.setACLs(t, theRemoved, aclOnCluster(kmsg.ACLOperationAll, kmsg.ACLPermissionTypeDeny))
				p.compare(t, theRemoved)

				p.setACLs(t, theDeleted, everything)
				p.deleteUser(t, theDeleted)
				p.compare(t, theDeleted)
			})
		}
	}
}

// deeds are what a caller succeeds in.
type deeds struct{ read, change, backUp, join bool }

var allDeeds = deeds{true, true, true, true}

// securedPair is Apache's controller and YAKt, each the only voter of its cluster.
type securedPair struct {
	securedSetup
	apache string
	yakt   *harness.Yakt
	admin  clientCredentials
	// adminAddrs lead to both controllers from adminHost.
	adminAddrs []string
	// lastNodeID is the id of the latest node that has tried to join.
	lastNodeID int
}

func startSecuredPair(t *testing.T, s securedSetup) *securedPair {
	properties, addUsers := s.controller(t)
	p := &securedPair{securedSetup: s, admin: s.credentials(t, theAdmin)[0], lastNodeID: 1}
	oracle := Apache{Version: Current, Voters: 1, Dynamic: true, Properties: properties, Format: addUsers, JVM: []string{shortLivedFlags}}
	p.apache = oracle.Start(t).Addrs[0]
	p.yakt = harness.NewYakt(t, append(addUsers, "--config", writeLines(t, properties...), "--standalone")...)
	p.yakt.Login = p.admin.login
	p.yakt.Start(t)

	for _, addr := range []string{p.apache, p.yakt.Addr} {
		relay := viaAdminHost(t, addr)
		p.adminAddrs = append(p.adminAddrs, relay)
		harness.Eventually(t, runningTimeout, addr+" takes changes", func() error {
			resp, err := requestAs(t.Context(), p.admin.login, relay, upsertUser("first"))
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.(*kmsg.AlterUserSCRAMCredentialsResponse).Results[0].ErrorCode)
		})
	}

	if s.authorizer {
		acl := aclOnCluster(kmsg.ACLOperationAll, kmsg.ACLPermissionTypeAllow)
		acl.Principal, acl.Host = s.principal(theAdmin), adminHost
		p.asAdmin(t, &kmsg.CreateACLsRequest{Version: 2, Creations: []kmsg.CreateACLsRequestCreation{acl}})
	}
	return p
}

func requestAs(ctx context.Context, login harness.Login, addr string, req kmsg.Request) (kmsg.Response, error) {
	conn, err := login.Connect(ctx, addr, "matrix")
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return conn.Request(req)
}

// asAdmin sends a request to both controllers.
func (p *securedPair) asAdmin(t *testing.T, req kmsg.Request) (responses []kmsg.Response) {
	t.Helper()
	for _, addr := range p.adminAddrs {
		resp, err := requestAs(t.Context(), p.admin.login, addr, req)
		if err != nil {
			t.Fatal(err)
		}
		responses = append(responses, resp)
	}
	return responses
}

func aclOnCluster(operation kmsg.ACLOperation, permission kmsg.ACLPermissionType) kmsg.CreateACLsRequestCreation {
	return kmsg.CreateACLsRequestCreation{
		ResourceType: kmsg.ACLResourceTypeCluster, ResourceName: "kafka-cluster", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Operation: operation, PermissionType: permission,
	}
}

// setACLs replaces all ACLs of callerHost by some for one caller, and waits until both controllers enforce them.
func (p *securedPair) setACLs(t *testing.T, name string, acls ...kmsg.CreateACLsRequestCreation) {
	t.Helper()
	if !p.authorizer {
		return
	}
	awaitCount := func(want int) {
		harness.Eventually(t, runningTimeout, "the ACLs are in force", func() error {
			for _, resp := range p.asAdmin(t, &kmsg.DescribeACLsRequest{
				Version: 2, Host: new(callerHost), ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
				Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
			}) {
				described, count := resp.(*kmsg.DescribeACLsResponse), 0
				for _, resource := range described.Resources {
					count += len(resource.ACLs)
				}
				if described.ErrorCode != 0 || count != want {
					return fmt.Errorf("%+v", described)
				}
			}
			return nil
		})
	}

	p.asAdmin(t, &kmsg.DeleteACLsRequest{Version: 2, Filters: []kmsg.DeleteACLsRequestFilter{{
		Host: new(callerHost), ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}}})
	awaitCount(0)

	for i := range acls {
		acls[i].Principal, acls[i].Host = p.principal(name), callerHost
	}
	p.asAdmin(t, &kmsg.CreateACLsRequest{Version: 2, Creations: acls})
	awaitCount(len(acls))
}

// deleteUser takes from a caller what a cluster can: its password, or else its ACLs.
func (p *securedPair) deleteUser(t *testing.T, name string) {
	login := p.credentials(t, name)[0].login
	for _, addr := range []string{p.apache, p.yakt.Addr} {
		if got := deedsOverKafka(t, login, addr); got != allDeeds {
			t.Fatalf("before its deletion, the user may do only %+v at %s", got, addr)
		}
	}
	if !p.hasSASL() {
		p.setACLs(t, name)
		return
	}

	p.asAdmin(t, &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: name, Mechanism: 2}}})
	harness.Eventually(t, runningTimeout, "Apache's controller has applied the deletion", func() error {
		if _, err := requestAs(t.Context(), login, p.apache, upsertUser("first")); !errors.Is(err, kerr.SaslAuthenticationFailed) {
			return fmt.Errorf("the login ends with %v", err)
		}
		return nil
	})
}

// compare lets a caller try everything at both controllers, in each of its ways to connect. It returns the deeds of the first way.
func (p *securedPair) compare(t *testing.T, name string) (atApache, atYakt deeds) {
	t.Helper()
	joins := p.triesToJoin(t, name)
	for i, c := range slices.Backward(p.credentials(t, name)) {
		atApache = deedsOverKafka(t, c.login, p.apache)
		if got := deedsOverKafka(t, c.login, p.yakt.Addr); got != atApache {
			t.Errorf("%s, way %d: over Kafka's protocol, YAKt allows %+v, and Apache's controller %+v", name, i, got, atApache)
		}

		overHTTP, byCommand := p.deedsOverHTTP(c.login), p.deedsByCommand(t, c.file)
		byCommand.join = joins && i == 0
		for interfaceName, got := range map[string]deeds{"HTTP": overHTTP, "its commands": byCommand} {
			if got.read && !atApache.read || got.change && !atApache.change || got.backUp && !atApache.backUp || got.join && !atApache.join {
				t.Errorf("%s, way %d: with %s, YAKt allows %+v, and Apache's controller only %+v", name, i, interfaceName, got, atApache)
			}
		}
		if name == theAdmin && i == 0 && (!overHTTP.read || !overHTTP.change) {
			t.Errorf("over HTTP, the administrator may do only %+v", overHTTP)
		}
		atYakt = byCommand
	}
	t.Logf("%-18s Apache %+v, YAKt %+v", name, atApache, atYakt)
	return atApache, atYakt
}

func upsertUser(name string) kmsg.Request {
	return &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		{Name: name, Mechanism: 2, Iterations: 4096, Salt: []byte("salt"), SaltedPassword: make([]byte, 64)},
	}}
}

// deedsOverKafka returns which requests a controller authorizes. A new voter must be added, and must fetch the log.
func deedsOverKafka(t *testing.T, login harness.Login, addr string) deeds {
	isAuthorized := func(req kmsg.Request) bool {
		resp, _ := requestAs(t.Context(), login, addr, req)
		denied := kerr.ClusterAuthorizationFailed.Code
		switch resp := resp.(type) {
		case *kmsg.DescribeQuorumResponse:
			return resp.ErrorCode != denied
		case *kmsg.AlterUserSCRAMCredentialsResponse:
			return resp.Results[0].ErrorCode != denied
		case *kmsg.FetchResponse:
			return resp.ErrorCode != denied
		case *kmsg.AddRaftVoterResponse:
			return resp.ErrorCode != denied
		}
		return false // The controller has refused the connection.
	}

	// The wrong cluster id is checked after the permission, so these two have no effect.
	fetch := kmsg.NewPtrFetchRequest()
	fetch.Version, fetch.ClusterID = 17, new("another")
	mayFetch := isAuthorized(fetch)
	return deeds{
		read:   isAuthorized(&kmsg.DescribeQuorumRequest{Version: 1}),
		change: isAuthorized(upsertUser("new")),
		backUp: mayFetch,
		join:   mayFetch && isAuthorized(&kmsg.AddRaftVoterRequest{ClusterID: new("another")}),
	}
}

func (p *securedPair) deedsOverHTTP(login harness.Login) deeds {
	succeeds := func(method, path, body string) bool {
		resp, err := (&harness.Yakt{Addr: p.yakt.Addr, Login: login}).Do(method, path, strings.NewReader(body))
		if err != nil {
			return false
		}
		defer resp.Body.Close()
		return resp.StatusCode < http.StatusMultipleChoices
	}
	return deeds{
		read:   succeeds("GET", "/v1/users", "") || succeeds("GET", "/metrics", "") || succeeds("GET", "/get_metadata", ""),
		change: succeeds("PUT", "/v1/users/new", `{"password": "new-secret"}`),
	}
}

// command runs a command at YAKt with a client's file.
func (p *securedPair) command(t *testing.T, file string, args ...string) error {
	out, err := harness.RunYakt(t, append(args, "--server", p.yakt.Addr, "--command-config", file, "--timeout", "10s")...)
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

func (p *securedPair) deedsByCommand(t *testing.T, file string) deeds {
	return deeds{
		read:   p.command(t, file, "users", "list") == nil,
		change: p.command(t, file, "users", "update", "first", "--password-file", writeLines(t, "secret"), "--yes") == nil,
		backUp: p.command(t, file, "backup", filepath.Join(harness.TempDir(t), "backup")) == nil,
	}
}

// launchJoiner starts a node with an empty directory and the credentials of a caller.
func (p *securedPair) launchJoiner(t *testing.T, name string, flags ...string) (y *harness.Yakt, id string) {
	p.lastNodeID++
	id = fmt.Sprint(p.lastNodeID)
	y = harness.NewYakt(t, append(flags, "--config", writeLines(t, p.joiner(t, name)...), "-i", id, "-e", "1/"+p.yakt.Addr)...)
	y.Launch()
	return y, id
}

// remove takes a node out of YAKt's quorum, which would lose its majority with it.
func (p *securedPair) remove(t *testing.T, id string) {
	t.Helper()
	harness.Eventually(t, time.Minute, "the node is removed", func() error { return p.command(t, p.admin.file, "quorum", "remove", id) })
}

func (p *securedPair) mustJoin(t *testing.T, name string) {
	y, id := p.launchJoiner(t, name)
	defer y.Kill()
	y.WaitUp(t)
	p.remove(t, id)
}

// joinAndRemove makes a caller's node a member for a while. YAKt lists it as a controller for only that long.
func (p *securedPair) joinAndRemove(t *testing.T, name string) {
	restartWith := func(args []string) {
		p.yakt.Stop(t)
		p.yakt.Args = args
		p.yakt.Start(t)
	}
	usualArgs := p.yakt.Args
	if list := p.listWith(name); list != "" {
		restartWith(append([]string{"--override", list}, usualArgs...))
		defer restartWith(usualArgs)
	}
	p.mustJoin(t, name)
}

// triesToJoin reports whether YAKt's quorum admits a node with the credentials of a caller.
func (p *securedPair) triesToJoin(t *testing.T, name string) bool {
	y, id := p.launchJoiner(t, name)
	defer y.Kill()

	ctx, cancel := context.WithTimeout(t.Context(), runningTimeout)
	defer cancel()
	hasJoined := func(log string) bool { return strings.Contains(log, "joined the quorum") }
	hasOutcome := func(log string) bool { return hasJoined(log) || strings.Contains(log, "not in the quorum yet") }
	output := y.Process().Output()
	_ = output.WaitFor(ctx, hasOutcome) // A node may also exit after a refusal.
	if ctx.Err() != nil || !strings.Contains(output.String(), "asking to join") {
		t.Fatalf("the node of %s has got no answer:\n%s", name, output)
	}

	if !hasJoined(output.String()) {
		return false
	}
	t.Logf("%s has joined", name)
	p.remove(t, id)
	return true
}

// addAndRemove lets the administrator add a caller's node as a voter, and remove it again. Without the list YAKt may refuse the first
// step. It may then still have seen the caller's credentials at the address of a controller.
func (p *securedPair) addAndRemove(t *testing.T, name string) {
	y, id := p.launchJoiner(t, name, "--wait")
	defer y.Kill()
	y.Login = p.admin.login
	harness.Eventually(t, time.Minute, "the node listens, or has been refused", func() error {
		select {
		case <-y.Process().Exited():
			return nil
		default:
			_, err := y.Get("/livez")
			return err
		}
	})

	if err := p.command(t, p.admin.file, "quorum", "add", id+"/"+y.Addr); err != nil {
		t.Logf("%s is not added: %v", name, err)
		return
	}
	p.remove(t, id)
}
