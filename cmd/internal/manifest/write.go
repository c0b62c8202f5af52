package manifest

// This file writes objects so that Read returns them again. It uses Strimzi's kinds wherever Strimzi would accept the result.

import (
	"crypto/sha256"
	"encoding/hex"
	"io"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"go.yaml.in/yaml/v4"

	"yakt/cmd/internal/cli/password"
	"yakt/controller/access"
	"yakt/httpapi/api"
	"yakt/records/text/escape"
)

// Write writes one document for each topic, user, other principal and other entity.
//
// wholeUsers says that objects has all credentials, ACLs and quotas of each user that it mentions. Otherwise ACLs and quotas get
// documents of their own, since an apply of a whole user removes the parts that it lacks.
func Write(w io.Writer, objects api.Objects, wholeUsers bool) error {
	all := topicDocuments(objects.Topics)
	users, principals, entities := groupByUser(objects, wholeUsers)

	takenUsers, takenClients := names{}, names{}
	addClient := func(subject string, spec clientSpec) {
		all = append(all, newDocument(kindClient, takenClients.derive(subject), spec))
	}
	for _, u := range users {
		if name, spec, fits := u.asKafkaUser(); fits && !takenUsers[name] {
			takenUsers[name] = true
			all = append(all, newDocument(kindUser, name, spec))
		} else {
			addClient(u.name, u.asKafkaClient())
		}
	}
	for _, p := range principals {
		addClient(p.Principal, clientSpec{Principal: text(p.Principal), ACLs: rulesOf(p.ACLs)})
	}
	for _, q := range entities {
		addClient(entityName(q.Entity), clientSpec{Entity: entitySpecOf(q.Entity), Quotas: quotaValues(q.Quotas)})
	}

	for _, doc := range all {
		if err := doc.write(w); err != nil {
			return err
		}
	}
	return nil
}

// The types below have the fields of the documents, in the order in which they are written.
type (
	writtenDocument struct {
		APIVersion string `yaml:"apiVersion"`
		Kind       string `yaml:"kind"`
		Metadata   struct {
			Name text `yaml:"name"`
		} `yaml:"metadata"`
		Spec any `yaml:"spec"`
	}
	topicSpec struct {
		TopicName  text           `yaml:"topicName,omitempty"`
		Partitions *int32         `yaml:"partitions,omitempty"`
		Replicas   *int16         `yaml:"replicas,omitempty"`
		Config     map[string]any `yaml:"config,omitempty"`
	}
	userSpec struct {
		Authentication *authenticationSpec `yaml:"authentication,omitempty"`
		Authorization  *authorizationSpec  `yaml:"authorization,omitempty"`
		Quotas         map[string]any      `yaml:"quotas,omitempty"`
	}
	clientSpec struct {
		User           text                `yaml:"user,omitempty"`
		Principal      text                `yaml:"principal,omitempty"`
		Entity         *entitySpec         `yaml:"entity,omitempty"`
		Authentication *authenticationSpec `yaml:"authentication,omitempty"`
		ACLs           []ruleSpec          `yaml:"acls,omitempty"`
		Quotas         map[string]any      `yaml:"quotas,omitempty"`
	}
	authenticationSpec struct {
		Type       string   `yaml:"type,omitempty"`
		Mechanisms []string `yaml:"mechanisms,omitempty,flow"`
	}
	authorizationSpec struct {
		Type string     `yaml:"type"`
		ACLs []ruleSpec `yaml:"acls"`
	}
	ruleSpec struct {
		Resource struct {
			Type        string `yaml:"type"`
			Name        text   `yaml:"name,omitempty"`
			PatternType string `yaml:"patternType,omitempty"`
		} `yaml:"resource"`
		Operations []string `yaml:"operations,flow"`
		Type       string   `yaml:"type,omitempty"`
		Host       text     `yaml:"host,omitempty"`
	}
	entitySpec struct {
		User            *text `yaml:"user,omitempty"`
		DefaultUser     bool  `yaml:"defaultUser,omitempty"`
		ClientID        *text `yaml:"clientId,omitempty"`
		DefaultClientID bool  `yaml:"defaultClientId,omitempty"`
		IP              *text `yaml:"ip,omitempty"`
		DefaultIP       bool  `yaml:"defaultIp,omitempty"`
	}
)

// text is a name or a value that somebody has chosen.
type text string

// MarshalYAML implements yaml.Marshaler. It marks a text that Read would refuse as a mistake, and quotes one with line breaks.
func (t text) MarshalYAML() (any, error) {
	value := string(t)
	quoted := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: value, Style: yaml.DoubleQuotedStyle}
	switch {
	case hasPlaceholder(value) || isUndecoded(value):
		quoted.Style |= yaml.TaggedStyle
		return quoted, nil
	case escape.Text(value) != value:
		return quoted, nil
	}
	return value, nil
}

func newDocument(kind, name string, spec any) writtenDocument {
	doc := writtenDocument{APIVersion: versionOf(kind), Kind: kind, Spec: spec}
	doc.Metadata.Name = text(name)
	return doc
}

func (doc writtenDocument) write(w io.Writer) error {
	dump := func(keepUnicode bool) ([]byte, error) {
		return yaml.Dump(doc, yaml.WithExplicitStart(), yaml.WithLineWidth(-1), yaml.WithCompactSeqIndent(false), yaml.WithUnicode(keepUnicode))
	}
	encoded, err := dump(true)
	// Characters that reorder or hide text could mislead whoever reviews the file.
	if escape.Lines(string(encoded)) != string(encoded) {
		encoded, err = dump(false)
	}
	if err != nil {
		return err
	}
	_, err = w.Write(encoded)
	return err
}

const (
	// maxNameBytes is Kubernetes' limit for the name of an object.
	maxNameBytes = 253
	// maxCommonNameBytes is Strimzi's limit for the name of a user with a certificate.
	maxCommonNameBytes = 64
	// maxReadableBytes limits the part of a derived name that comes from the original.
	maxReadableBytes = 50
)

var (
	subdomain       = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`)
	notAlphanumeric = regexp.MustCompile(`[^a-z0-9]+`)
	// smallInteger matches the numbers that all readers of YAML and JSON keep exactly.
	smallInteger = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(0|-?[1-9][0-9]{0,14})$`) })
)

func isKubernetesName(name string) bool {
	return len(name) <= maxNameBytes && subdomain.MatchString(name)
}

// names has the metadata names that the objects of one kind have taken.
type names map[string]bool

// derive takes a name for a subject. Its hash keeps the name the same when other objects come and go.
func (taken names) derive(subject string) string {
	readable := notAlphanumeric.ReplaceAllString(strings.ToLower(subject), "-")
	readable = strings.Trim(readable[:min(len(readable), maxReadableBytes)], "-")
	for hash := sha256.Sum256([]byte(subject)); ; hash = sha256.Sum256(hash[:]) {
		name := strings.TrimPrefix(readable+"-"+hex.EncodeToString(hash[:4]), "-")
		if !taken[name] {
			taken[name] = true
			return name
		}
	}
}

func topicDocuments(topics []api.TopicSpec) (all []writtenDocument) {
	taken := names{}
	for _, t := range topics {
		taken[t.Name] = true
	}

	for _, t := range topics {
		name := t.Name
		spec := topicSpec{Partitions: t.NumPartitions, Replicas: t.ReplicationFactor, Config: map[string]any{}}
		if !isKubernetesName(name) {
			name, spec.TopicName = taken.derive(name), text(name)
		}
		for key, value := range t.Configs {
			spec.Config[key] = text(value)
			if smallInteger().MatchString(value) {
				spec.Config[key], _ = strconv.ParseInt(value, 10, 64)
			}
		}
		all = append(all, newDocument(kindTopic, name, spec))
	}
	return all
}

// wholeUser has all that belongs to one name.
type wholeUser struct {
	name       string
	mechanisms []string
	acls       []api.ACLSpec
	quotas     map[string]float64
}

// groupByUser returns the users by name, and the ACLs and quotas that are written apart from them.
func groupByUser(objects api.Objects, wholeUsers bool) (users []*wholeUser, principals []api.PrincipalSpec, entities []api.QuotaSpec) {
	byName := map[string]*wholeUser{}
	userCalled := func(name string) *wholeUser {
		if byName[name] == nil {
			byName[name] = &wholeUser{name: name}
		}
		return byName[name]
	}

	for _, u := range objects.Users {
		userCalled(u.Name).mechanisms = u.Mechanisms
	}
	for _, p := range objects.Principals {
		if name, isUser := strings.CutPrefix(p.Principal, userPrefix); wholeUsers && isUser && name != "" {
			userCalled(name).acls = p.ACLs
		} else {
			principals = append(principals, p)
		}
	}
	for _, q := range objects.Quotas {
		if isUser := q.User != nil && q.Entity == (api.Entity{User: q.User}); wholeUsers && isUser {
			userCalled(*q.User).quotas = q.Quotas
		} else {
			entities = append(entities, q)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(byName)) {
		users = append(users, byName[name])
	}
	return users, principals, entities
}

// asKafkaUser returns the name and the spec of a KafkaUser. fits is false if Strimzi's format cannot say all of it.
func (u *wholeUser) asKafkaUser() (name string, spec userSpec, fits bool) {
	name, hasCertificate := strings.CutPrefix(u.name, commonNamePrefix)
	switch {
	case !isKubernetesName(name), slices.ContainsFunc(u.acls, needsOwnKind), !quotasFitStrimzi(u.quotas):
		return "", spec, false
	case hasCertificate && len(u.mechanisms) == 0 && len(name) <= maxCommonNameBytes:
		spec.Authentication = &authenticationSpec{Type: withExternalTLS}
	case !hasCertificate && slices.Equal(u.mechanisms, []string{password.SHA512}):
		spec.Authentication = &authenticationSpec{Type: withSCRAM}
	case hasCertificate || len(u.mechanisms) > 0:
		return "", spec, false
	}

	if len(u.acls) > 0 {
		spec.Authorization = &authorizationSpec{Type: "simple", ACLs: rulesOf(u.acls)}
	}
	spec.Quotas = quotaValues(u.quotas)
	return name, spec, true
}

func (u *wholeUser) asKafkaClient() clientSpec {
	spec := clientSpec{User: text(u.name), ACLs: rulesOf(u.acls), Quotas: quotaValues(u.quotas)}
	if len(u.mechanisms) > 0 {
		spec.Authentication = &authenticationSpec{Mechanisms: u.mechanisms}
	}
	return spec
}

// needsOwnKind reports whether a KafkaUser cannot have an ACL.
func needsOwnKind(acl api.ACLSpec) bool {
	isOddCluster := acl.ResourceType == clusterResource && !isPlainCluster(acl)
	return isOddCluster || !resourceTypes.isInStrimzi(acl.ResourceType) || !operations.isInStrimzi(acl.Operation)
}

// quotasFitStrimzi reports whether Strimzi has types for some quotas. All but one are integers of 32 bits there.
func quotasFitStrimzi(quotas map[string]float64) bool {
	for key, value := range quotas {
		isInteger := value == math.Trunc(value) && value <= math.MaxInt32
		if !quotaKeys.isInStrimzi(key) || !isInteger && key != "controller_mutation_rate" {
			return false
		}
	}
	return true
}

func quotaValues(quotas map[string]float64) map[string]any {
	values := map[string]any{}
	for key, value := range quotas {
		word := quotaKeys.toWord(key)
		values[word] = value
		if value == math.Trunc(value) && math.Abs(value) < 1<<53 { // As a float, 1048576 would be written with an exponent.
			values[word] = int64(value)
		}
	}
	return values
}

// rulesOf joins the ACLs that differ only in their operation, and leaves out the defaults.
func rulesOf(acls []api.ACLSpec) (rules []ruleSpec) {
	indexes := map[api.ACLSpec]int{}
	for _, acl := range acls {
		operation := operations.toWord(acl.Operation)
		acl.Operation = ""
		if i, exists := indexes[acl]; exists {
			rules[i].Operations = append(rules[i].Operations, operation)
			continue
		}

		rule := ruleSpec{Operations: []string{operation}}
		rule.Resource.Type = resourceTypes.toWord(acl.ResourceType)
		if !isPlainCluster(acl) {
			rule.Resource.Name = text(acl.ResourceName)
		}
		if acl.PatternType != literal {
			rule.Resource.PatternType = patternTypes.toWord(acl.PatternType)
		}
		if acl.PermissionType != allow {
			rule.Type = permissionTypes.toWord(acl.PermissionType)
		}
		if acl.Host != anyHost {
			rule.Host = text(acl.Host)
		}
		indexes[acl] = len(rules)
		rules = append(rules, rule)
	}
	return rules
}

// isPlainCluster reports whether the resource of an ACL is the cluster, under its usual name.
func isPlainCluster(acl api.ACLSpec) bool {
	return acl.ResourceType == clusterResource && acl.ResourceName == access.Cluster.Name && acl.PatternType == literal
}

func entitySpecOf(e api.Entity) *entitySpec {
	return &entitySpec{
		User: (*text)(e.User), DefaultUser: e.DefaultUser,
		ClientID: (*text)(e.ClientID), DefaultClientID: e.DefaultClientID,
		IP: (*text)(e.IP), DefaultIP: e.DefaultIP,
	}
}
