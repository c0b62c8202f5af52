package apache

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"yakt/controller/plan"
	"yakt/httpapi/api"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/raftlog/offline"
)

const (
	usersPerList = 10
	// largeListACLs is the number of ACLs of each user in a large list. With their long names, they fill about six batches.
	largeListACLs = 300
	aclNameBytes  = 1000
)

// TestKilledControllerLeavesAllOrNothingOfAnApply lets two owners replace their topics, users, ACLs and quotas at the same time.
// A restarted broker must know the users after that (KAFKA-20774). Then the active controller is killed during large applies,
// until one kill has cut a transaction and one has left a new list. Each owner must have its old or its new list, at all nodes.
func TestKilledControllerLeavesAllOrNothingOfAnApply(t *testing.T) {
	tier.Soak(t, "crashes")
	needJava(t)
	const authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	const superUser = "super.users=User:ANONYMOUS"
	q := harness.StartQuorum(t, "--override", authorizer, "--override", superUser)
	c := &applyCluster{Quorum: q, loginAddr: harness.FreeAddr(t), brokerAddr: harness.FreeAddr(t)}
	b := StartBroker(t, Current, 101, q.Nodes[0], ByVoters(q.Nodes...), authorizer, superUser,
		"listeners=PLAINTEXT://"+c.brokerAddr+",CLIENTS://"+c.loginAddr,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=SCRAM-SHA-256",
		"listener.name.clients.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;")
	waitStarted(t, b.process)

	c.applyWithoutKill(t, nextLists(1, 1))
	pruned := c.lists[0].Users[1].Name
	c.applyWithoutKill(t, nextLists(2, 1))
	b.Stop(t)
	b.Start(t)
	waitStarted(t, b.process)
	c.checkLogins(t)
	if c.logIn(t, pruned) == nil {
		t.Errorf("the pruned user %s can log in", pruned)
	}

	// The kills come later and later in the transaction, and then begin again.
	delaysInMillis := []time.Duration{0, 3, 10, 30, 100, 300, 1000}
	const maxKills = 30
	var hasCut, hasLeftNewList bool
	for kills := 0; kills < len(delaysInMillis) || !hasCut || !hasLeftNewList; kills++ {
		if kills == maxKills {
			t.Fatalf("after %d kills: a transaction was cut: %v; a new list was left: %v", kills, hasCut, hasLeftNewList)
		}
		delay := delaysInMillis[kills%len(delaysInMillis)] * time.Millisecond
		isCut, newLists := c.applyWithKill(t, nextLists(3+kills, largeListACLs), delay)
		hasCut = hasCut || isCut
		hasLeftNewList = hasLeftNewList || newLists > 0
	}
	c.applyWithoutKill(t, nextLists(3+maxKills, largeListACLs))
	c.checkLogins(t)
	b.CheckUp(t)
}

// applyCluster is three controllers and a broker.
type applyCluster struct {
	*harness.Quorum
	brokerAddr, loginAddr string
	// lists has what the cluster has of each owner.
	lists ownerLists
}

// ownerLists has one request of each owner.
type ownerLists [2]api.ApplyRequest

// nextLists returns lists in which all objects are new, except each owner's first user. All names begin with that of the owner.
func nextLists(version, aclsPerUser int) (lists ownerLists) {
	salted, _ := plan.SaltPassword(int8(kadm.ScramSha256), "secret", []byte("salt"), plan.MinScramIterations)
	password := api.SaltedCredential{Mechanism: "SCRAM-SHA-256", Iterations: plan.MinScramIterations, Salt: []byte("salt"), SaltedPassword: salted}

	for i, owner := range []string{"shop", "billing"} {
		list := api.ApplyRequest{Owner: owner, Prune: true, Yes: true}
		for number := range usersPerList {
			name := fmt.Sprintf("%s-%d-%d", owner, version, number)
			if number == 0 {
				name = owner // An apply that replaces all users is refused.
			} else if number <= 2 {
				list.Topics = append(list.Topics, api.TopicSpec{Name: name, Configs: map[string]string{"retention.ms": "86400000"}})
			}
			list.Users = append(list.Users, api.UserSpec{
				Name: name, Mechanisms: []string{password.Mechanism}, Salted: []api.SaltedCredential{password},
			})
			list.Quotas = append(list.Quotas, api.QuotaSpec{
				Entity: api.Entity{User: &name}, Quotas: map[string]float64{"producer_byte_rate": float64(1_000_000 + version)},
			})

			principal := api.PrincipalSpec{Principal: "User:" + name}
			for acl := range aclsPerUser {
				group := fmt.Sprintf("%s-%d-%0*d", name, version, aclNameBytes, acl)
				principal.ACLs = append(principal.ACLs, api.ACLSpec{
					ResourceType: "GROUP", ResourceName: group, Operation: "READ", PermissionType: "ALLOW",
				})
			}
			list.Principals = append(list.Principals, principal)
		}
		lists[i] = list
	}
	return lists
}

// startApplies sends both lists to a node at once. The function waits for their results.
func (c *applyCluster) startApplies(y *harness.Yakt, lists ownerLists) (wait func() [2]error) {
	var results [2]error
	var sending sync.WaitGroup
	for i, list := range lists {
		for _, topic := range c.lists[i].Topics {
			list.PruneTopics = append(list.PruneTopics, topic.Name)
		}
		sending.Go(func() { results[i] = postApply(y, list) })
	}
	return func() [2]error {
		sending.Wait()
		return results
	}
}

func postApply(y *harness.Yakt, list api.ApplyRequest) error {
	body, err := json.Marshal(list)
	if err != nil {
		return err
	}
	resp, err := y.Do("POST", "/v1/apply", bytes.NewReader(body))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		problem, _ := io.ReadAll(resp.Body)
		return fmt.Errorf("%s: %s", resp.Status, problem)
	}
	return nil
}

func (c *applyCluster) applyWithoutKill(t *testing.T, lists ownerLists) {
	t.Helper()
	harness.Eventually(t, 2*time.Minute, "both applies are acknowledged", func() error {
		results := c.startApplies(c.Nodes[c.Leader(t)], lists)()
		return errors.Join(results[:]...)
	})
	c.settle(t, lists, [2]error{})
}

// applyWithKill kills the active controller some time after it has begun a transaction, and starts it again after the failover.
// It reports whether the log of that controller had a part of a transaction, and how many owners have their new list.
func (c *applyCluster) applyWithKill(t *testing.T, lists ownerLists, delay time.Duration) (isCut bool, newLists int) {
	t.Helper()
	active := c.Nodes[c.Leader(t)]
	output := active.Process().Output()
	logged := output.Len()
	wait := c.startApplies(active, lists)

	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		wait()
		cancel() // After an election, another controller has the transactions.
	}()
	if output.WaitFor(ctx, func(text string) bool { return strings.Contains(text[logged:], "metadata transaction") }) == nil {
		harness.Pause(t.Context(), delay)
	}
	active.Kill()
	results := wait()
	isCut = endsInsideTransaction(t, active.Dir)

	c.Leader(t)
	active.Start(t)
	t.Logf("a kill after %v: cut %v, results %.200v", delay, isCut, results)
	return isCut, c.settle(t, lists, results)
}

// endsInsideTransaction reports whether the last batch of a stopped controller belongs to a transaction without an end.
func endsInsideTransaction(t *testing.T, dir string) (isInside bool) {
	t.Helper()
	directory, err := offline.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer directory.Close()
	for entry, err := range directory.Entries() {
		if err != nil {
			t.Fatal(err)
		}
		if entry.Kind == offline.KindBatch {
			isInside = errors.Is(entry.Dropped, offline.ErrIncomplete)
		}
	}
	return isInside
}

// settle waits until all nodes have the same objects. Each owner must then have its new list, or without an acknowledgement its old one.
func (c *applyCluster) settle(t *testing.T, lists ownerLists, results [2]error) (newLists int) {
	t.Helper()
	var agreed []string
	harness.Eventually(t, 2*time.Minute, "the controllers and the broker have the same objects", func() (err error) {
		if agreed, err = objectsAt(t.Context(), c.Nodes[c.Leader(t)].Addr); err != nil {
			return err
		}
		for _, addr := range []string{c.Nodes[0].Addr, c.Nodes[1].Addr, c.Nodes[2].Addr, c.brokerAddr} {
			if objects, err := objectsAt(t.Context(), addr); err != nil || !slices.Equal(objects, agreed) {
				return fmt.Errorf("%s has %d objects, and the active controller %d: %v", addr, len(objects), len(agreed), err)
			}
		}
		return nil
	})

	for i, list := range lists {
		owned := slices.DeleteFunc(slices.Clone(agreed), func(object string) bool { return !strings.HasPrefix(object, list.Owner) })
		switch {
		case slices.Equal(owned, objectsOf(list)):
			t.Logf("%s has its new list", list.Owner)
			c.lists[i] = list
			newLists++
		case results[i] != nil && slices.Equal(owned, objectsOf(c.lists[i])):
			t.Logf("%s has its old list", list.Owner)
		default:
			t.Fatalf("after the result %v, %s has %d objects, which begin with %.40q; want those of its new list, or after an error of its old one",
				results[i], list.Owner, len(owned), owned[:min(len(owned), 20)])
		}
	}
	return newLists
}

// objectsOf returns a line for each object of a list, sorted.
func objectsOf(list api.ApplyRequest) (objects []string) {
	for _, topic := range list.Topics {
		objects = append(objects, topic.Name+" topic")
	}
	for _, user := range list.Users {
		objects = append(objects, user.Name+" user")
	}
	for _, quota := range list.Quotas {
		objects = append(objects, fmt.Sprint(*quota.User, " quota ", quota.Quotas["producer_byte_rate"]))
	}
	for _, principal := range list.Principals {
		for _, acl := range principal.ACLs {
			objects = append(objects, acl.ResourceName+" ACL of "+principal.Principal)
		}
	}
	slices.Sort(objects)
	return objects
}

// objectsAt returns the lines of objectsOf for all that a controller or a broker has.
func objectsAt(ctx context.Context, addr string) (objects []string, _ error) {
	conn, err := harness.DialKafka(ctx, addr, "test")
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	topics, topicsErr := conn.Request(&kmsg.MetadataRequest{Version: 12})
	users, usersErr := conn.Request(&kmsg.DescribeUserSCRAMCredentialsRequest{})
	quotas, quotasErr := conn.Request(&kmsg.DescribeClientQuotasRequest{Version: 1})
	acls, aclsErr := conn.Request(&kmsg.DescribeACLsRequest{
		Version: 3, ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	})
	if err := errors.Join(topicsErr, usersErr, quotasErr, aclsErr); err != nil {
		return nil, err
	}

	for _, topic := range topics.(*kmsg.MetadataResponse).Topics {
		objects = append(objects, *topic.Topic+" topic")
	}
	for _, user := range users.(*kmsg.DescribeUserSCRAMCredentialsResponse).Results {
		objects = append(objects, user.User+" user")
	}
	for _, quota := range quotas.(*kmsg.DescribeClientQuotasResponse).Entries {
		objects = append(objects, fmt.Sprint(*quota.Entity[0].Name, " quota ", quota.Values[0].Value))
	}
	for _, resource := range acls.(*kmsg.DescribeACLsResponse).Resources {
		for _, acl := range resource.ACLs {
			objects = append(objects, resource.ResourceName+" ACL of "+acl.Principal)
		}
	}
	slices.Sort(objects)
	return objects, nil
}

func (c *applyCluster) checkLogins(t *testing.T) {
	t.Helper()
	for _, user := range slices.Concat(c.lists[0].Users, c.lists[1].Users) {
		if err := c.logIn(t, user.Name); err != nil {
			t.Errorf("%s cannot log in: %v", user.Name, err)
		}
	}
}

func (c *applyCluster) logIn(t *testing.T, user string) error {
	t.Helper()
	conn, err := harness.DialKafka(t.Context(), c.loginAddr, "test")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	return conn.LogIn(t.Context(), scram.Auth{User: user, Pass: "secret"}.AsSha256Mechanism())
}
