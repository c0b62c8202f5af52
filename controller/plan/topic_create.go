package plan

// This file plans CreateTopics, as Kafka's ReplicationControlManager does: it checks the request, and builds the records
// and the response. topic_newpartitions.go builds the partitions of each topic.

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/records"
	"yakt/records/text/errortext"
)

// countUnspecified stands for a number of partitions or a replication factor that is not given. In a request it asks for
// the controller's default, or leaves the number to the request's own assignment of replicas.
const countUnspecified = -1

const (
	// createTopicsConfigsVersion is the first version of CreateTopics whose response describes the topic (KIP-525).
	createTopicsConfigsVersion = 5
	// createTopicsQuotaVersion is the first version of CreateTopics that a quota can refuse (KIP-599).
	createTopicsQuotaVersion = 6
)

// CreateTopics (v2–7) creates topics with the requested partitions, placement and configs.
//
// Version 4 (KIP-464) allows -1 partitions and replicas, for the controller's defaults. Like Apache
// Kafka, the plan allows them in older versions too. Version 5 (KIP-525) responds with the actual
// numbers and the topic's configs, version 7 also with the topic's id.
//
// Version 6 (KIP-599) refuses topics while the sender's quota is used up.
//
// A refused topic does not affect the others, unless the whole request is too large.
func CreateTopics(v *View, req *kmsg.CreateTopicsRequest) Result {
	return createTopics(v, req, v.newPartitionLimits(), nil)
}

// createTopics is CreateTopics with the values for those fields of a topicCreation.
func createTopics(v *View, req *kmsg.CreateTopicsRequest, limits *partitionLimits, previewed map[string]string) Result {
	// Repeated names and the name of the metadata log are refused without a further look, at the end of the response.
	occurrences := make(map[string]int, len(req.Topics))
	for i := range req.Topics {
		occurrences[req.Topics[i].Topic]++
	}
	candidates := make([]*kmsg.CreateTopicsRequestTopic, 0, len(req.Topics))
	for i := range req.Topics {
		requested := &req.Topics[i]
		if occurrences[requested.Topic] == 1 && requested.Topic != image.MetadataTopic {
			candidates = append(candidates, requested)
		}
	}
	if tooLarge := checkNewPartitions(v.countRequestedPartitions(candidates)); tooLarge != nil {
		return Result{Response: CreateTopicsRefusal(req, tooLarge)}
	}

	creation := topicCreation{
		view:         v,
		version:      req.Version,
		mayCreateAny: v.allowedOnAllTopics(access.Create),
		limits:       limits,
		previewed:    previewed,
	}
	if !req.ValidateOnly {
		creation.quota = v.newMutationQuota(req.Version >= createTopicsQuotaVersion)
	}

	resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
	resp.Topics = slices.Grow(resp.Topics, len(occurrences))
	var messages errortext.Budget
	var recs []records.Record
	for _, requested := range candidates {
		answer, topicRecs := creation.create(requested)
		answer.ErrorMessage = messages.Keep(answer.ErrorMessage)
		resp.Topics = append(resp.Topics, answer)
		recs = append(recs, topicRecs...)
		if tooLarge := checkRecordCount(recs); tooLarge != nil {
			return Result{Response: CreateTopicsRefusal(req, tooLarge)}
		}
	}
	resp.Topics = appendRepeatedAndReservedTopics(resp.Topics, req, occurrences, &messages)

	// These do not count towards the limit, so that each request fits which does so in Apache Kafka.
	recs = append(recs, creation.autoFactors...)
	if req.ValidateOnly {
		recs = nil
	}
	resp.ThrottleMillis = creation.quota.throttleMillis()
	return Result{Response: resp, Records: recs, Bucket: creation.quota.finishBucket()}
}

var errMetadataTopic = refuse(kerr.InvalidRequest, "%s is the metadata log of the controllers; choose another name.", image.MetadataTopic)

// appendRepeatedAndReservedTopics appends one refusal for each name that the request repeats, and one for the name of
// the metadata log. occurrences counts the names in the request. The function uses it up.
func appendRepeatedAndReservedTopics(
	answers []kmsg.CreateTopicsResponseTopic, req *kmsg.CreateTopicsRequest, occurrences map[string]int, messages *errortext.Budget,
) []kmsg.CreateTopicsResponseTopic {
	for i := range req.Topics {
		name := req.Topics[i].Topic
		switch {
		case occurrences[name] > 1:
			answer := refusedTopic(name, repeated("topic"))
			answer.ErrorMessage = messages.Keep(answer.ErrorMessage)
			answers = append(answers, answer)
			occurrences[name] = 0 // The other entries with this name get no answer.
		case occurrences[name] == 1 && name == image.MetadataTopic:
			answers = append(answers, refusedTopic(name, errMetadataTopic))
		}
	}
	return answers
}

// CreateTopicsRefusal returns the response that refuses a whole request. It repeats the refusal for each entry.
func CreateTopicsRefusal(req *kmsg.CreateTopicsRequest, refusal *Refusal) *kmsg.CreateTopicsResponse {
	resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
	resp.Topics = slices.Grow(resp.Topics, len(req.Topics))
	var messages errortext.Budget
	for i := range req.Topics {
		answer := refusedTopic(req.Topics[i].Topic, refusal)
		answer.ErrorMessage = messages.Keep(answer.ErrorMessage)
		resp.Topics = append(resp.Topics, answer)
	}
	return resp
}

// refusedTopic returns the answer for a topic that a request could not create.
func refusedTopic(name string, r *Refusal) kmsg.CreateTopicsResponseTopic {
	answer := kmsg.NewCreateTopicsResponseTopic()
	answer.Topic = name
	answer.ErrorCode = r.Err.Code
	answer.ErrorMessage = &r.Message
	answer.Configs = []kmsg.CreateTopicsResponseTopicConfig{} // Java's AdminClient fails on null.
	return answer
}

// countRequestedPartitions returns the number of partitions that some new topics would have together. With it the plan
// can refuse a request for too many before it builds their records. A topic with an invalid number counts as none.
func (v *View) countRequestedPartitions(topics []*kmsg.CreateTopicsRequestTopic) int64 {
	var total int64
	for _, requested := range topics {
		switch {
		case len(requested.ReplicaAssignment) > 0:
			total += int64(len(requested.ReplicaAssignment))
		case requested.NumPartitions == countUnspecified:
			total += int64(v.Settings.NumPartitions)
		case requested.NumPartitions > 0:
			total += int64(requested.NumPartitions)
		}
	}
	return total
}

// checkRecordCount refuses an operation with too many records.
func checkRecordCount(recs []records.Record) *Refusal {
	if len(recs) > maxRecords {
		return refuse(kerr.PolicyViolation,
			"The request needs more than %d metadata records; split it into several requests.", maxRecords)
	}
	return nil
}

// topicCreation has what the topics of one CreateTopics request share.
type topicCreation struct {
	view *View
	// version is the version of the request.
	version int16
	// mayCreateAny says that the caller has the permission Create on the cluster, and so needs none on a topic.
	mayCreateAny bool
	// quota counts the new partitions against the sender's quota. It is nil without one, and if the request only
	// validates.
	quota *mutationQuota
	// limits counts the new partitions against the operator's policies. It may be nil, which allows everything.
	limits *partitionLimits
	// previewed has the topics that a [CreationPreview] takes to exist, by their names in metrics. It is nil otherwise.
	previewed map[string]string
	// autoFactors collects the records for the topics that are to grow later (topic_defaultfactor.go).
	autoFactors []records.Record
}

// create returns the answer and the records for one topic. A refused topic has no records.
func (c *topicCreation) create(
	requested *kmsg.CreateTopicsRequestTopic,
) (kmsg.CreateTopicsResponseTopic, []records.Record) {
	name := requested.Topic
	topicConfigs, refused := c.checkNameAndConfigs(requested)
	if refused != nil {
		return refusedTopic(name, refused), nil
	}

	id := records.RandomUUID(randomReader{c.view.Rand})
	partitions, refused := c.admitPartitions(requested, id)
	if refused != nil {
		return refusedTopic(name, refused), nil
	}

	const otherRecords = 2 // They are the topic's own record, and perhaps a ClearELR after its configs.
	recs := make([]records.Record, 0, otherRecords+len(topicConfigs)+len(partitions))
	recs = append(recs, &records.Topic{Name: name, TopicID: id})
	recs = append(recs, c.view.topicConfigRecords(name, topicConfigs)...)
	for _, partition := range partitions {
		recs = append(recs, partition)
	}
	factor := len(partitions[0].Replicas)
	if c.view.growsLater(requested, factor) {
		c.autoFactors = append(c.autoFactors, stored.AutoFactor{Replicas: factor, Created: c.view.Now}.Record(id))
	}

	answer := kmsg.NewCreateTopicsResponseTopic()
	answer.Topic = name
	answer.TopicID = id
	answer.NumPartitions = int32(len(partitions))
	answer.ReplicationFactor = int16(factor)
	if c.version >= createTopicsConfigsVersion {
		c.describeConfigs(&answer, topicConfigs)
	}
	return answer, recs
}

// checkNameAndConfigs refuses a topic that the caller may not create, or whose name or configs are invalid. Otherwise it
// returns the configs to store. The permission comes first, so that a caller without it does not learn which topics
// exist.
func (c *topicCreation) checkNameAndConfigs(requested *kmsg.CreateTopicsRequestTopic) (map[string]string, *Refusal) {
	if !c.mayCreateAny {
		if denied := c.view.needs(access.Create, access.Topic(requested.Topic)); denied != nil {
			return nil, denied
		}
	}
	if refused := c.view.checkNewTopicName(requested.Topic); refused != nil {
		return nil, refused
	}
	if refused := c.checkAgainstPreviewed(requested.Topic); refused != nil {
		return nil, refused
	}

	topicConfigs, refused := newTopicConfigs(requested.Configs)
	if refused != nil {
		return nil, refused
	}
	if refused := c.view.checkTopicConfigs(topicConfigs, nil); refused != nil {
		return nil, refused
	}
	return topicConfigs, nil
}

// admitPartitions builds the partitions of a topic, and counts them against the policies and the quota. A refused topic
// counts against neither.
func (c *topicCreation) admitPartitions(
	requested *kmsg.CreateTopicsRequestTopic, id records.UUID,
) ([]*records.Partition, *Refusal) {
	limits := c.limits.forTopic(requested.Topic)
	partitions, refused := c.view.newTopicPartitions(requested, id, limits)
	if refused != nil {
		return nil, refused
	}

	const existingPartitions = 0
	if refused := limits.check(requested.Topic, existingPartitions, partitions); refused != nil {
		return nil, refused
	}
	if refused := c.quota.take(len(partitions)); refused != nil {
		return nil, refused
	}
	limits.count(partitions)
	return partitions, nil
}

// describeConfigs adds the effective configs of a new topic to its answer. A caller that may not read them gets an error
// code in their place, and does not learn the numbers of partitions and replicas either.
func (c *topicCreation) describeConfigs(answer *kmsg.CreateTopicsResponseTopic, topicConfigs map[string]string) {
	if !c.view.allowed(access.DescribeConfigs, access.Topic(answer.Topic)) {
		answer.NumPartitions = countUnspecified
		answer.ReplicationFactor = countUnspecified
		answer.ConfigErrorCode = kerr.TopicAuthorizationFailed.Code
		return
	}
	answer.Configs = c.view.createdConfigs(topicConfigs)
}

// checkNewTopicName refuses a name that is invalid or in use.
func (v *View) checkNewTopicName(name string) *Refusal {
	if _, ok := v.Image.TopicByName(name); ok {
		// Some tools match the first sentence, with its single quotes.
		return refuse(kerr.TopicAlreadyExists, "Topic '%s' already exists. Choose another name.", name)
	}
	if err := image.CheckTopicName(name); err != nil {
		return invalidTopicName(err)
	}
	if name == image.MetadataTopic {
		return errMetadataTopic
	}

	canCollide := strings.ContainsAny(name, "._")
	if !canCollide {
		return nil
	}
	for other := range v.Image.CollidingTopics(name) { // The first collision is enough.
		if v.seesTopic(other) {
			return collision(name, strconv.Quote(other))
		}
		// A caller that only compares must not learn that there is such a topic.
		if !v.assumesChangesAllowed {
			return collision(name, "an existing topic")
		}
	}
	return nil
}

// collision refuses a name that differs from another one only in '.' and '_'. other names that topic in the sentence.
func collision(name, other string) *Refusal {
	return refuse(kerr.InvalidTopicException,
		"Metrics would confuse topic %q with %s, because they treat '.' and '_' alike; choose another name.", name, other)
}

// invalidTopicName refuses a name for the reason that [image.CheckTopicName] returned.
func invalidTopicName(err error) *Refusal {
	return refuse(kerr.InvalidTopicException, "The topic name is invalid: %v.", err)
}

// newTopicConfigs returns the requested configs by name, spelled as they will be stored. If a name is repeated, the
// last value counts.
func newTopicConfigs(requested []kmsg.CreateTopicsRequestTopicConfig) (map[string]string, *Refusal) {
	byName := make(map[string]string, len(requested))
	for _, config := range requested {
		if config.Value == nil {
			return nil, refuse(kerr.InvalidConfig, "Config %s has a null value; omit the config to use its default.",
				configs.Quote(config.Name))
		}
		byName[config.Name] = storedValue(image.ConfigTopic, config.Name, *config.Value)
	}
	return byName, nil
}

// randomReader reads random bytes from the random source of a view. So new ids, too, follow from the view alone.
type randomReader struct{ source *rand.Rand }

// Read fills p, and never fails.
func (r randomReader) Read(p []byte) (int, error) {
	const wordBytes = 8
	for filled := 0; filled < len(p); filled += wordBytes {
		var word [wordBytes]byte
		binary.LittleEndian.PutUint64(word[:], r.source.Uint64())
		copy(p[filled:], word[:])
	}
	return len(p), nil
}
