// Package manifest reads and writes topics, users, ACLs and quotas as YAML, in Strimzi's format and one kind of YAKt's own.
// docs/reference/manifests.md describes both. The package checks only the form; the controller judges the values.
//
//	manifest.go   Read, which joins the objects of all documents
//	files.go      finds and loads the files
//	documents.go  splits a file, and parses its documents within the limits
//	values.go     reads mappings, lists, text and numbers, and collects the mistakes
//	kinds.go      decides whether an object is read, skipped or refused, and reads its metadata
//	topics.go     KafkaTopic
//	users.go      KafkaUser and KafkaClient
//	acls.go       their ACLs
//	secrets.go    their passwords
//	write.go      Write
package manifest

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"yakt/httpapi/api"
	"yakt/records/text/escape"
	"yakt/records/text/printed"
)

// maxPrintedMistakes limits the error for an input that repeats a mistake in each of its objects.
const maxPrintedMistakes = 200

// Input is what some files list.
type Input struct {
	// Objects has no credentials.
	Objects api.Objects
	// Passwords has the passwords from the Secrets of the input, by user.
	Passwords map[string]string
	// MissingSecrets has the names of the Secrets that users refer to, and that the input lacks, by user.
	MissingSecrets map[string]string
	// Skipped counts the objects that were not read, by their kind.
	Skipped map[string]int

	positions map[identity]Position
}

// A Position is a line of a file.
type Position struct {
	File string `json:"file,omitempty"`
	Line int    `json:"line,omitempty"`
}

func (p Position) String() string {
	if p.Line == 0 {
		return p.File
	}
	return p.File + ":" + strconv.Itoa(p.Line)
}

// A mistake is a reason to refuse the input.
type mistake struct {
	at      Position
	message string
}

type mistakes []mistake

func (m *mistakes) add(at Position, format string, args ...any) {
	*m = append(*m, mistake{at, fmt.Sprintf(format, args...)})
}

// err returns an error with a line for each mistake, in the order of the files. It is nil without any.
func (m mistakes) err() error {
	if len(m) == 0 {
		return nil
	}
	slices.SortStableFunc(m, func(a, b mistake) int {
		return cmp.Or(cmp.Compare(a.at.File, b.at.File), cmp.Compare(a.at.Line, b.at.Line))
	})
	m = slices.Compact(m) // Each alias of a value repeats its mistakes.

	var lines []string
	for _, one := range m[:min(len(m), maxPrintedMistakes)] {
		lines = append(lines, escape.Text(one.at.String()+": "+one.message))
	}
	if len(m) > maxPrintedMistakes {
		lines = append(lines, printed.AndMore(len(m)-maxPrintedMistakes))
	}
	return errors.New(strings.Join(lines, "\n"))
}

// An object is a KafkaTopic, a KafkaUser or a KafkaClient.
type object struct {
	metadata
	at   Position
	kind string

	// An object has a topic, or some of the other three.
	topic     *api.TopicSpec
	user      *api.UserSpec
	principal *api.PrincipalSpec
	quota     *api.QuotaSpec

	// password is nil if the user refers to no Secret.
	password *secretKeyRef
}

// contents is what some documents contain.
type contents struct {
	objects []*object
	secrets []secret
	// skipped has the kind of each other object.
	skipped  []string
	mistakes mistakes
}

// Read reads files and folders, and standard input for the path "-". Unless cluster is empty, it skips the objects whose
// label names another cluster. The error lists all mistakes, and never contains a password.
func Read(paths []string, cluster string) (*Input, error) {
	files, unreadable, err := loadFiles(paths)
	if err != nil {
		return nil, err
	}
	all := decodeFiles(files)
	all.mistakes = append(all.mistakes, unreadable...)

	clusterErr := all.keepCluster(cluster)
	in := all.join()
	if err := errors.Join(all.mistakes.err(), clusterErr, checkCount(in.Objects)); err != nil {
		return nil, err
	}
	return in, nil
}

// decodeFiles decodes the documents of some files in parallel, and returns their contents in order.
func decodeFiles(files []file) *contents {
	var sections []section
	for _, f := range files {
		sections = append(sections, f.sections()...)
	}

	decoded := make([]contents, len(sections))
	var taken, aliasBytes atomic.Int64
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for i := int(taken.Add(1)) - 1; i < len(sections); i = int(taken.Add(1)) - 1 {
				decoded[i] = sections[i].decode(&aliasBytes)
			}
		})
	}
	workers.Wait()

	all := new(contents)
	for _, c := range decoded {
		all.add(c)
	}
	return all
}

func (c *contents) add(more contents) {
	c.objects = append(c.objects, more.objects...)
	c.secrets = append(c.secrets, more.secrets...)
	c.skipped = append(c.skipped, more.skipped...)
	c.mistakes = append(c.mistakes, more.mistakes...)
}

// keepCluster leaves the objects of one cluster, and those without a label. If none is chosen, all labels must agree: a folder
// with the files of two clusters would otherwise give the users of the one access to the other.
func (c *contents) keepCluster(chosen string) error {
	if chosen == "" {
		c.refuseSecondCluster()
		return nil
	}

	isChosen := func(o *object) bool { return o.cluster == chosen }
	if !slices.ContainsFunc(c.objects, isChosen) {
		return fmt.Errorf("no object has the label %s with the value %q; correct --cluster", clusterLabel, chosen)
	}
	var kept []*object
	for _, o := range c.objects {
		if isChosen(o) || o.cluster == "" {
			kept = append(kept, o)
		} else {
			c.skipped = append(c.skipped, o.kind+" of another cluster")
		}
	}
	c.objects = kept
	return nil
}

// refuseSecondCluster adds a mistake for the first object of each further cluster.
func (c *contents) refuseSecondCluster() {
	var first *object
	seen := map[string]bool{"": true}
	for _, o := range c.objects {
		switch {
		case seen[o.cluster]:
		case first == nil:
			first = o
		default:
			c.mistakes.add(o.at, "this object is for the cluster %q, but that at %s is for %q; choose one with --cluster",
				o.cluster, first.at, first.cluster)
		}
		seen[o.cluster] = true
	}
}

// join returns the input that the objects make up. It adds a mistake for each repeated one, and for each unusable password.
func (c *contents) join() *Input {
	in := &Input{
		Passwords:      map[string]string{},
		MissingSecrets: map[string]string{},
		Skipped:        map[string]int{},
		positions:      make(map[identity]Position, 2*len(c.objects)),
	}
	for _, kind := range c.skipped {
		in.Skipped[kind]++
	}

	secrets := indexSecrets(c.secrets)
	for _, o := range c.objects {
		c.claimIdentities(in, o)
		if o.topic != nil {
			in.Objects.Topics = append(in.Objects.Topics, *o.topic)
		}
		if o.user != nil {
			in.Objects.Users = append(in.Objects.Users, *o.user)
			c.findPassword(in, o, secrets)
		}
		if o.principal != nil {
			in.Objects.Principals = append(in.Objects.Principals, *o.principal)
		}
		if o.quota != nil {
			in.Objects.Quotas = append(in.Objects.Quotas, *o.quota)
		}
	}
	return in
}

// An identity is something that only one object may describe.
type identity struct {
	kind string
	// scope is the namespace of an object in Kubernetes' sense.
	scope string
	name  string
}

// identities returns what an object describes in Kafka, and its name in Kubernetes.
func (o *object) identities() (all []identity) {
	if o.topic != nil {
		all = append(all, identity{kind: api.KindTopic, name: o.topic.Name})
	}
	if o.user != nil {
		all = append(all, identity{kind: api.KindUser, name: o.user.Name})
	}
	if o.principal != nil {
		all = append(all, identity{kind: api.KindPrincipal, name: o.principal.Principal})
	}
	if o.quota != nil {
		all = append(all, identity{kind: api.KindQuota, name: entityName(o.quota.Entity)})
	}
	return append(all, identity{o.kind, o.namespace, o.name})
}

// entityName returns a text that differs for each entity, such as `user "alice", default clientId`.
func entityName(e api.Entity) string {
	var parts []string
	add := func(field string, name *string, isDefault bool) {
		if name != nil {
			parts = append(parts, field+" "+strconv.Quote(*name))
		}
		if isDefault {
			parts = append(parts, "default "+field)
		}
	}
	add("user", e.User, e.DefaultUser)
	add("clientId", e.ClientID, e.DefaultClientID)
	add("ip", e.IP, e.DefaultIP)
	return strings.Join(parts, ", ")
}

// claimIdentities records where an object stands, or adds a mistake if it repeats another.
func (c *contents) claimIdentities(in *Input, o *object) {
	for _, id := range o.identities() {
		earlier, isRepeated := in.positions[id]
		switch {
		case !isRepeated:
			in.positions[id] = o.at
		case id.kind == api.KindQuota:
			c.mistakes.add(o.at, "the quotas of %s are repeated from %s; keep one of the two objects", id.name, earlier)
			return
		default:
			c.mistakes.add(o.at, "the %s %q is repeated from %s; keep one of the two objects", id.kind, id.name, earlier)
			return
		}
	}
}

// PositionOf returns where the input lists an object of a diff. ok is false if it does not, as for a pruned one.
func (in *Input) PositionOf(name api.ObjectName) (_ Position, ok bool) {
	id := identity{kind: name.Kind, name: name.Name}
	if name.Entity != nil {
		id.name = entityName(*name.Entity)
	}
	at, ok := in.positions[id]
	return at, ok
}

// checkCount refuses more objects than one request can have.
func checkCount(objects api.Objects) error {
	count := len(objects.Topics) + len(objects.Users) + len(objects.Quotas)
	for _, p := range objects.Principals {
		count += len(p.ACLs)
	}
	if count > api.MaxApplyObjects {
		return fmt.Errorf("the input has %s topics, users, ACLs and quota entities, but the limit is %s; split it among several owners",
			printed.GroupDigits(count), printed.GroupDigits(api.MaxApplyObjects))
	}
	return nil
}
