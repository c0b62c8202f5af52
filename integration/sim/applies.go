package sim

// With Options.Applies, two owners apply and prune long lists during all faults of Chaos. Each list replaces all of its owner's
// objects, so the metadata must always have exactly one list of each owner.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// An owner's name begins the names of its users, principals and quotas.
type owner struct {
	name string
	// firstTopic is the number of its first topic. Each of its lists has that one.
	firstTopic int
}

var owners = [2]owner{{"shop", 100}, {"billing", 200}}

// A list has about half of an owner's possible objects.
const (
	possibleTopics = 8
	possibleUsers  = 20
	aclsPerUser    = 3
)

// sentApply is one request of an owner.
type sentApply struct {
	owner owner
	// objects is what objectsIn must return after it.
	objects []string

	isCommitted, isRefused bool
}

// applies has all requests of the owners, by their client ids.
type applies map[string]*sentApply

// prepareApplies chooses the settings for applies. The batches are so small that each apply needs several.
func (w *world) prepareApplies() {
	w.applies = applies{}
	w.maxBatch = 300 + w.rand.IntN(1000)
	w.settings.Authorizer, _ = access.New("", "true") // These settings are valid, and the owners' ACLs concern only groups.
}

// keepApplying lets an owner send lists until the faults are over. It does not wait for responses.
func (w *world) keepApplying(o, other owner) {
	w.after(w.around(8*w.pace.adminRequest), func() {
		if w.faultsOver {
			return
		}
		for _, n := range w.nodes { // also on one that is deposed, and has yet to notice
			if n.up && !n.paused() && n.ctl.Active() {
				w.sendApply(n, o, other)
			}
		}
		w.keepApplying(o, other)
	})
}

func (w *world) sendApply(n *node, o, other owner) {
	version := len(w.applies) + 1
	op, objects := w.drawList(o, version)
	foreign := other.topic(0, version)
	if _, exists := n.ctl.Image().TopicByName(foreign.Name); exists && w.chance(0.1) {
		op.Topics = append(op.Topics, foreign)
	}

	sent := &sentApply{owner: o, objects: objects}
	caller := access.Caller{Principal: "User:pipeline", ClientID: fmt.Sprint(o.name, "-", version), Host: "127.0.0.1"}
	w.applies[caller.ClientID] = sent
	w.tracef("%s: to node %d", caller.ClientID, n.id)
	n.ctl.SubmitManual(context.Background(), caller, op.OperationName(), op.Plan, func(response plan.ManualResponse) {
		w.tracef("%s: node %d answers: %v", caller.ClientID, n.id, response.Refusal)
		switch refusal := response.Refusal; {
		case refusal == nil && !sent.isCommitted:
			violate(invariant.AcknowledgedAppliesAreWhole, "node %d acknowledges %s, expected its commit first", n.id, caller.ClientID)
		case refusal == nil:
			w.count("applies acknowledged")
		case refusal.Err == kerr.NotController, refusal.Err == kerr.KafkaStorageError: // The next leader may still commit it.
			w.count("applies without a result")
		case sent.isCommitted:
			violate(invariant.AppliesAreAllOrNothing, "node %d refuses %s, which is committed: %v", n.id, caller.ClientID, refusal)
		default:
			sent.isRefused = true
			w.count("applies refused with " + refusal.Err.Message)
		}
	})
	n.stepSoon()

	if w.chance(0.1) { // The other faults seldom hit the few milliseconds of a transaction.
		n.after(w.between(0, 20*time.Millisecond), func() {
			if !w.faultsOver && w.unavailable() == 0 {
				n.crash()
				n.bootAfter(w.between(20*time.Millisecond, time.Second))
			}
		})
	}
}

// topic returns one of the owner's possible topics.
func (o owner) topic(i, version int) plan.TopicSpec {
	partitions, replicas := 1+i%3, 1+i%2
	return plan.TopicSpec{
		Name:       topicName(o.firstTopic+i, partitions, replicas),
		Partitions: int32(partitions),
		Factor:     int16(replicas),
		Configs:    map[string]string{retention: fmt.Sprint(version)},
	}
}

// drawList returns an apply, and the objects that the owner has after it. Each value has the version, so no two lists are alike.
func (w *world) drawList(o owner, version int) (op plan.Apply, objects []string) {
	op = plan.Apply{Owner: o.name, Prune: true}
	for i := range possibleTopics {
		if i > 0 && w.chance(0.5) {
			continue
		}
		topic := o.topic(i, version)
		if w.chance(0.5) {
			topic.Configs["flush.ms"] = fmt.Sprint(version)
		}
		op.Topics = append(op.Topics, topic)
		objects = append(objects, fmt.Sprintln("topic", topic.Name, topic.Partitions, topic.Configs, o.name))
	}

	for i := range possibleUsers {
		if i > 0 && w.chance(0.5) { // An apply that replaces all users is refused.
			continue
		}
		name := fmt.Sprint(o.name, "-", i)
		salt := fmt.Sprint("salt-", version)
		op.Users = append(op.Users, plan.UserSpec{
			Name: name, Mechanisms: []int8{image.ScramSHA256},
			Salted: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
				{Mechanism: image.ScramSHA256, Iterations: plan.MinScramIterations, Salt: []byte(salt), SaltedPassword: []byte("salted")},
			},
		})
		op.Quotas = append(op.Quotas, plan.QuotaSpec{
			Entity: []records.QuotaEntity{{Type: image.QuotaUser, Name: &name}},
			Quotas: map[string]float64{"producer_byte_rate": float64(version)},
		})
		objects = append(objects, fmt.Sprintln("user", name, salt), fmt.Sprintln("quota", name, version))

		principal := plan.PrincipalSpec{Principal: "User:" + name}
		for _, number := range w.rand.Perm(2 * aclsPerUser)[:aclsPerUser] {
			group := fmt.Sprint("group-", number)
			principal.ACLs = append(principal.ACLs, kmsg.CreateACLsRequestCreation{
				ResourceType: kmsg.ACLResourceTypeGroup, ResourceName: group, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
				Principal: principal.Principal, Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
			})
			objects = append(objects, fmt.Sprintln("ACL", principal.Principal, group))
		}
		op.Principals = append(op.Principals, principal)
	}
	slices.Sort(objects)
	return op, objects
}

// objectsIn returns a line for each object that has one of the owner's names, sorted.
func (o owner) objectsIn(img *image.Image) (objects []string) {
	for i := range possibleTopics {
		if t, exists := img.TopicByName(o.topic(i, 0).Name); exists {
			configs := maps.Collect(img.Configs(image.ConfigTopic, t.Name))
			delete(configs, minISR) // The controller may hold it.
			objects = append(objects, fmt.Sprintln("topic", t.Name, t.NumPartitions(), configs, report.OwnerOf(img, t)))
		}
	}
	for c := range img.ScramCredentials() {
		if strings.HasPrefix(c.User, o.name) {
			objects = append(objects, fmt.Sprintln("user", c.User, string(c.Salt)))
		}
	}
	for q := range img.Quotas() {
		if name := *q.Entity[0].Name; strings.HasPrefix(name, o.name) {
			objects = append(objects, fmt.Sprintln("quota", name, q.Values[0].Value))
		}
	}
	for acl := range img.ACLs() {
		if strings.HasPrefix(acl.Principal, "User:"+o.name) {
			objects = append(objects, fmt.Sprintln("ACL", acl.Principal, acl.ResourceName))
		}
	}
	slices.Sort(objects)
	return objects
}

// check compares the images before and after any committed operation. The oracle compares each image that a node publishes with these.
func (all applies) check(before, after *image.Image, op *operation) {
	sent := all[op.client]
	if sent != nil && sent.isRefused {
		violate(invariant.AppliesAreAllOrNothing, "%s is committed at %d, expected nothing after its refusal", op.client, op.start)
	}

	for _, o := range owners {
		got := o.objectsIn(after)
		if sent != nil && sent.owner == o {
			sent.isCommitted = true
			compareObjects(invariant.AppliesAreAllOrNothing, op, got, sent.objects)
		} else {
			compareObjects(invariant.OwnersKeepTheirObjects, op, got, o.objectsIn(before))
		}
	}
}

func compareObjects(broken invariant.Invariant, op *operation, got, want []string) {
	if !slices.Equal(got, want) {
		violate(broken, "%s by %s at %d leaves %q, expected %q", op.api, op.client, op.start, without(got, want), without(want, got))
	}
}
