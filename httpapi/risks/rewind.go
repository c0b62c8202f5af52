package risks

// This file judges a rewind: the cluster has had some metadata, and goes on with an older or a diverged copy of it.

import (
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/query"
	"yakt/records"
	"yakt/records/text/printed"
)

const (
	// TopicLost says that a topic vanishes, or gives way to an earlier one of its name.
	TopicLost Code = "TOPIC_LOST"
	// PartitionsLost says that the newest partitions of a topic vanish.
	PartitionsLost Code = "PARTITIONS_LOST"
	// ReplicasMoveBack says that partitions return to brokers which may no longer have their messages.
	ReplicasMoveBack Code = "REPLICAS_MOVE_BACK"
	// AccessReturns says that a revoked permission, password or delegation token is valid again.
	AccessReturns Code = "ACCESS_RETURNS"
	// AccessLost says that a permission, a user or a delegation token vanishes.
	AccessLost Code = "ACCESS_LOST"
	// ChangeReverted says that any other change is undone, such as the deletion of a topic or a new quota.
	ChangeReverted Code = "CHANGE_REVERTED"
)

const (
	// maxRewindRisks limits the risks with the same code. A rewind can affect each of a million partitions.
	maxRewindRisks = 50
	// maxMovesNamed limits the partitions of one topic whose replicas are named.
	maxMovesNamed = 3
)

// messageLosses has the risks of configs that can cost messages.
var messageLosses = []Code{RetentionLowered, CleanupPolicyAdded, RemoteStorageDisabled, UncleanElectionEnabled}

// OfRewind returns what a cluster loses if it has had the metadata from, and goes on with to. Lost messages come first, then
// access, and then the rest. Leaders and ISRs do not count, because the partitions' logs decide about them.
func OfRewind(from, to *image.Image) []Risk {
	r := rewind{from: from, to: to}
	found := slices.Concat(r.topics(), r.configs(), r.acls(), r.users(), r.tokens(), r.quotas(), r.features(), r.brokers())

	order := slices.Concat([]Code{TopicLost, PartitionsLost, ReplicasMoveBack}, messageLosses, []Code{AccessReturns, AccessLost, ChangeReverted})
	slices.SortStableFunc(found, func(a, b Risk) int { return slices.Index(order, a.Code) - slices.Index(order, b.Code) })
	return Distinct(firstOfEachCode(found, maxRewindRisks))
}

type rewind struct{ from, to *image.Image }

func (r rewind) topics() (found []Risk) {
	const hidden = "brokers move %s messages to folders named *-stray, and serve them no more"
	for topic := range r.from.Topics() {
		kept, isKept := r.to.Topic(topic.ID)
		_, hasNamesake := r.to.TopicByName(topic.Name)
		switch {
		case !isKept && hasNamesake:
			found = append(found, danger(TopicLost, "the topic %q gives way to another one of that name; "+hidden, topic.Name, "its"))
		case !isKept:
			found = append(found, danger(TopicLost, "the topic %q vanishes; "+hidden, topic.Name, "its"))
		case kept.NumPartitions() < topic.NumPartitions():
			found = append(found, danger(PartitionsLost, "the topic %q goes from %d partitions to %d; for the others, "+hidden,
				topic.Name, topic.NumPartitions(), kept.NumPartitions(), "the"))
		case kept.NumPartitions() > topic.NumPartitions():
			found = append(found, danger(ChangeReverted, "the topic %q goes from %d partitions to %d",
				topic.Name, topic.NumPartitions(), kept.NumPartitions()))
		}
		if isKept {
			found = append(found, movesBack(topic, kept)...)
		}
	}

	for topic := range r.to.Topics() {
		if _, exists := r.from.TopicByName(topic.Name); !exists {
			found = append(found, danger(ChangeReverted, "the topic %q appears, without the messages that brokers have deleted", topic.Name))
		}
	}
	return found
}

// movesBack compares the replicas of one topic. Their order only says which one should lead.
func movesBack(from, to *image.Topic) []Risk {
	var named []string
	moved := 0
	for id, p := range from.Partitions() {
		then, exists := to.Partition(id)
		isGone := func(broker int32) bool { return !then.HasReplica(broker) }
		if !exists || (len(p.Replicas) == len(then.Replicas) && !slices.ContainsFunc(p.Replicas, isGone)) {
			continue
		}
		if moved++; moved <= maxMovesNamed {
			named = append(named, fmt.Sprintf("partition %d from %v to %v", id, p.Replicas, then.Replicas))
		}
	}
	if moved == 0 {
		return nil
	}
	return []Risk{danger(ReplicasMoveBack, "replicas of the topic %q move (%s); messages that only the present replicas have are no "+
		"longer served", from.Name, printed.ListOf(named, moved))}
}

// configNouns names the resources that have configs.
var configNouns = map[int8]string{
	image.ConfigTopic: "topic", image.ConfigBroker: "broker", image.ConfigGroup: "group", image.ConfigClientMetrics: "metrics subscription",
}

func (r rewind) configs() (found []Risk) {
	for _, kind := range slices.Sorted(maps.Keys(configNouns)) {
		for _, resource := range union(r.from.ConfigResources(kind), r.to.ConfigResources(kind)) {
			if r.comparesConfigs(kind, resource) {
				found = append(found, r.configsOf(kind, resource)...)
			}
		}
	}
	return found
}

// comparesConfigs leaves out the controller's own state, and the topics that only one side has.
func (r rewind) comparesConfigs(kind int8, resource string) bool {
	if kind != image.ConfigTopic {
		return kind != image.ConfigBroker || resource != image.OwnResource
	}
	topic, exists := r.from.TopicByName(resource)
	if exists {
		_, exists = r.to.Topic(topic.ID)
	}
	return exists
}

// configsOf compares the configs of one resource.
func (r rewind) configsOf(kind int8, resource string) (found []Risk) {
	subject := fmt.Sprintf("the %s %q", configNouns[kind], resource)
	if kind == image.ConfigBroker && resource == "" {
		subject = "the defaults of all brokers"
	}

	before, after := maps.Collect(r.from.Configs(kind, resource)), maps.Collect(r.to.Configs(kind, resource))
	for _, name := range union(maps.Keys(before), maps.Keys(after)) {
		old, wasSet := before[name]
		value, isSet := after[name]
		if old == value && wasSet == isSet {
			continue
		}

		edits := map[string]*string{name: nil}
		outcome := "is removed"
		if isSet {
			edits[name] = &value
			outcome = "becomes " + configs.Quote(query.PublicConfig(kind, name, value))
		}
		losses := slices.DeleteFunc(r.editRisks(kind, resource, edits), func(risk Risk) bool { return !slices.Contains(messageLosses, risk.Code) })
		for _, loss := range losses {
			found = append(found, danger(loss.Code, "in %s, %s", subject, loss.Message))
		}
		if len(losses) == 0 {
			found = append(found, danger(ChangeReverted, "in %s, %s %s", subject, configs.Quote(name), outcome))
		}
	}
	return found
}

// editRisks applies the rules for a request that edits configs. The brokers' files are unknown, so those assume the worst.
func (r rewind) editRisks(kind int8, resource string, edits map[string]*string) []Risk {
	switch kind {
	case image.ConfigTopic:
		return TopicConfigChange{
			Stored:      maps.Collect(r.from.Configs(kind, resource)),
			Edits:       edits,
			SmallestISR: math.MaxInt32,
			Inherited:   defaultsIn(r.from),
			Uncovered:   defaultsIn(r.to),
		}.Risks()
	case image.ConfigBroker:
		brokers := func() []BrokerConfigs { return []BrokerConfigs{storedBrokerConfigs(r.from, resource)} }
		return BrokerConfigChange{Edits: edits, AllBrokers: resource == "", Brokers: brokers}.Risks()
	}
	return nil
}

// defaultsIn returns what the brokers of an image apply to a topic that does not set a config.
func defaultsIn(img *image.Image) func(*configs.Def) []ConfigValue {
	return func(def *configs.Def) (values []ConfigValue) {
		for broker := range img.Brokers() {
			if value := storedBrokerConfigs(img, fmt.Sprint(broker.ID)).Value(def); !slices.Contains(values, value) {
				values = append(values, value)
			}
		}
		return values
	}
}

// storedBrokerConfigs returns the dynamic configs of a broker, or for "" of one that has only the defaults.
func storedBrokerConfigs(img *image.Image, broker string) BrokerConfigs {
	stored := BrokerConfigs{Cluster: maps.Collect(img.Configs(image.ConfigBroker, ""))}
	if broker != "" {
		stored.Own = maps.Collect(img.Configs(image.ConfigBroker, broker))
	}
	return stored
}

func (r rewind) acls() (found []Risk) {
	for _, acl := range aclsOnlyIn(r.from, r.to) {
		if denies(acl) {
			found = append(found, danger(AccessReturns, "the ACL %s vanishes, so it denies nothing any more", DescribeACL(acl)))
		} else {
			found = append(found, danger(AccessLost, "the ACL %s vanishes", DescribeACL(acl)))
		}
		if !hasACL(r.to, sampleResource(acl)) {
			found = append(found, danger(AccessReturns, "no ACL is left on %s; if allow.everyone.if.no.acl.found=true is set, "+
				"everybody gains full access", resourcesOf(acl)))
		}
	}
	for _, acl := range aclsOnlyIn(r.to, r.from) {
		code := AccessReturns
		if denies(acl) {
			code = AccessLost
		}
		found = append(found, danger(code, "the ACL %s takes effect", DescribeACL(acl)))
	}
	return found
}

// aclsOnlyIn compares ACLs by their content, because one that is created again has another id.
func aclsOnlyIn(img, other *image.Image) (only []*records.AccessControlEntry) {
	type content struct {
		resource, principal, host                    string
		resourceType, pattern, operation, permission int8
	}
	contentOf := func(acl *records.AccessControlEntry) content {
		return content{acl.ResourceName, acl.Principal, acl.Host, acl.ResourceType, acl.PatternType, acl.Operation, acl.PermissionType}
	}

	inOther := map[content]bool{}
	for acl := range other.ACLs() {
		inOther[contentOf(acl)] = true
	}
	for acl := range img.ACLs() {
		if !inOther[contentOf(acl)] {
			only = append(only, acl)
		}
	}
	return only
}

func (r rewind) users() (found []Risk) {
	for credential := range r.to.ScramCredentials() {
		if _, exists := r.from.ScramCredential(credential.User, credential.Mechanism); !exists {
			found = append(found, danger(AccessReturns, "a password of the user %q that is deleted now becomes valid", credential.User))
		} else if !r.from.HasCredential(credential.Record()) {
			found = append(found, danger(AccessReturns, "another password of the user %q replaces the present one", credential.User))
		}
	}
	for credential := range r.from.ScramCredentials() {
		if _, exists := r.to.ScramCredential(credential.User, credential.Mechanism); !exists {
			found = append(found, danger(AccessLost, "the user %q loses a password", credential.User))
		}
	}
	return found
}

func (r rewind) tokens() (found []Risk) {
	for token := range r.to.DelegationTokens() {
		if now, exists := r.from.DelegationToken(token.TokenID); !exists || now.ExpirationTimestamp < token.ExpirationTimestamp {
			found = append(found, danger(AccessReturns, "the delegation token %q of %q is valid until its earlier expiry", token.TokenID, token.Owner))
		}
	}
	for token := range r.from.DelegationTokens() {
		if then, exists := r.to.DelegationToken(token.TokenID); !exists || then.ExpirationTimestamp < token.ExpirationTimestamp {
			found = append(found, danger(AccessLost, "the delegation token %q of %q vanishes, or expires sooner", token.TokenID, token.Owner))
		}
	}
	return found
}

func (r rewind) quotas() (found []Risk) {
	for _, pair := range [][2]*image.Image{{r.from, r.to}, {r.to, r.from}} {
		for quota := range pair[0].Quotas() {
			if other, exists := pair[1].Quota(quota.Entity...); !exists || !slices.Equal(quota.Values, other.Values) {
				found = append(found, danger(ChangeReverted, "the quotas of %v change", QuotaEntity(quota.Entity)))
			}
		}
	}
	return found
}

func (r rewind) features() (found []Risk) {
	before, after := maps.Collect(r.from.Features()), maps.Collect(r.to.Features())
	for _, name := range union(maps.Keys(before), maps.Keys(after)) {
		if before[name] != after[name] {
			found = append(found, danger(ChangeReverted, "the feature %q goes from level %d to %d", name, before[name], after[name]))
		}
	}
	return found
}

func (r rewind) brokers() (found []Risk) {
	for broker := range r.to.Brokers() {
		if _, registered := r.from.Broker(broker.ID); !registered {
			found = append(found, danger(ChangeReverted, "broker %d is registered, although it may be gone", broker.ID))
		}
	}
	return found
}

// union returns the names in either sequence, sorted and each once.
func union(first, second iter.Seq[string]) []string {
	names := slices.AppendSeq(slices.Collect(first), second)
	slices.Sort(names)
	return slices.Compact(names)
}
