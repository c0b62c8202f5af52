package httpapi

// This file has the routes of /v1/topics: list, read, create, change and delete. Reads show only the topics that the
// caller may describe, each with its state; route_topics_states.go has the rules for that, and route_topics_list.go the list.
// The controller checks the permissions for the changes.

import (
	"iter"
	"net/http"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/query"
	"yakt/controller/report"
	"yakt/httpapi/api"
	"yakt/httpapi/internal/effective"
	"yakt/httpapi/internal/rest"
	"yakt/httpapi/risks"
)

// topicRoutes returns the routes of /v1/topics.
func (s *Server) topicRoutes() []route {
	nameInPath := []param{{name: "name", description: "The name of the topic.", schema: topicNameSchema()}}
	paging := pageParameters("Only topics with this text in their name.", rest.StringSchema())
	totals := param{
		name: "totals",
		description: "If false, the totals count only this page. A page by name or size then ends its scan once it is full, " +
			"so that all pages of a filtered list take linear time.",
		schema: rest.BooleanSchema(),
	}
	return []route{{
		method:      "GET",
		pattern:     "/v1/topics",
		summary:     "List topics",
		description: "The list and its totals have only the topics that the caller may describe, by default sorted by name.",
		parameters:  slices.Concat(paging, topicFilterParameters(), []param{topicOrderParameter(), includeParameter(includeSizes, includeStored), totals}),
		read:        s.listTopics,
		responses:   jsonOf[api.TopicPage](),

		problemStatuses: []int{http.StatusConflict},
	}, {
		method:      "POST",
		pattern:     "/v1/topics",
		summary:     "Create a topic",
		description: "It needs the permission Create on the topic or the cluster.",
		parameters:  []param{validateOnlyParameter()},
		change:      changeBy(s.postTopic),
		status:      http.StatusCreated,
	}, {
		method:  "POST",
		pattern: "/v1/previews/topics",
		summary: "Check the creation of several topics, and create none",
		description: "Each topic is checked as if those before it had been created. A refused topic does not affect the status, " +
			"so check `failed`. Each needs the permission Create on the topic or the cluster.",
		change: changeOrPreviewBy(s.previewTopics),
	}, {
		method:      "GET",
		pattern:     "/v1/topics/{name}",
		summary:     "Read a topic with its partitions and configs",
		description: "It needs the permission Describe on the topic.",
		parameters:  slices.Concat(nameInPath, []param{includeParameter(includeSizes, includeDisks, includeConfigs)}),
		read:        s.readTopic,
		responses:   jsonOf[api.TopicDetail](),
	}, {
		method:  "PATCH",
		pattern: "/v1/topics/{name}",
		summary: "Change the configs of a topic, or add partitions",
		description: "If any part is refused, nothing changes. Configs need the permission AlterConfigs on the " +
			"topic, and partitions need Alter.",
		parameters: slices.Concat(nameInPath, []param{validateOnlyParameter()}),
		change:     changeBy(s.patchTopic),
	}, {
		method:      "DELETE",
		pattern:     "/v1/topics/{name}",
		summary:     "Delete a topic with all its data",
		description: "It needs the permission Delete on the topic or the cluster.",
		parameters:  slices.Concat(nameInPath, []param{validateOnlyParameter()}),
		change:      changeBy(s.deleteTopic),
	}}
}

// toTopic sums up the partitions of a topic.
func toTopic(t *image.Topic, stateOf partitionStateFunc, sizes *shownSizes) api.Topic {
	summary := api.Topic{
		Name:          t.Name,
		TopicID:       t.ID,
		Internal:      image.InternalTopic(t.Name),
		NumPartitions: t.NumPartitions(),
		Size:          sizes.ofTopic(t),
	}
	summary.State, summary.PartitionsInState = topicState(t, stateOf)

	for id, p := range t.Partitions() {
		// As in Kafka, the replicas that a reassignment is still adding do not count.
		replicationFactor := len(p.Replicas) - len(p.Adding)
		if id == 0 {
			summary.ReplicationFactor = replicationFactor
		}
		if !p.HasLeader() {
			summary.OfflinePartitions++
		}
		if len(p.ISR) < replicationFactor {
			summary.UnderReplicatedPartitions++
		}
	}
	return summary
}

// readTopic answers with one topic, its configs and its partitions.
func (s *Server) readTopic(w http.ResponseWriter, r *http.Request) error {
	// topicNamed checks this too, but a caller without the permission must not cause work on other nodes.
	name := pathParameter(r, "name")
	if p := s.checkPermission(r, access.Describe, access.Topic(name)); p != nil {
		return p
	}
	included, p := parseInclude(r, includeSizes, includeDisks, includeConfigs)
	if p != nil {
		return p
	}
	if p := s.checkInclusion(r, included, access.Topic(name)); p != nil {
		return p
	}

	facts, err := s.recentFacts(r.Context())
	if err != nil {
		return err
	}
	v := s.viewerOf(r)
	topic, p := s.topicNamed(r, v.image, name)
	if p != nil {
		return p
	}
	stateOf := s.statesFor(r, v, facts, topic)

	var sizes *shownSizes
	if included.sizes {
		sizes = s.askSizes(r, topic)
	}
	var applied api.AppliedConfigs
	if included.configs {
		brokers := brokersOf(topic)
		answers, whyUnknown := s.askConfigs(r, v, brokers)
		applied = api.AppliedConfigs{EffectiveConfigs: effective.OfTopic(v.image, topic.Name, brokers, answers), WhyConfigsUnknown: whyUnknown}
	}

	stream(w, func(o *objectWriter) {
		o.beginWithFields(api.TopicHead{
			Topic:          toTopic(topic, stateOf, sizes),
			Offset:         v.image.EndOffset(),
			Configs:        v.visibleConfigs(v.image, image.ConfigTopic, topic.Name),
			Owner:          report.OwnerOf(v.image, topic),
			Guarantee:      v.guaranteeOf(topic, facts),
			SizesOrigin:    sizes.originForTopics(v.image, topic),
			AppliedConfigs: applied,
		})
		writeList(o, "partitions", partitionsWithStates(v.image, topic, stateOf, sizes, included))
	})
	return nil
}

// partitionsWithStates returns the partitions of a topic, each with its state.
func partitionsWithStates(
	img *image.Image, t *image.Topic, stateOf partitionStateFunc, sizes *shownSizes, included inclusion,
) iter.Seq[api.JudgedPartition] {
	return func(yield func(api.JudgedPartition) bool) {
		for id, p := range t.Partitions() {
			judged := api.JudgedPartition{Partition: toPartition(id, &p), State: stateOf(t, id, &p), Size: sizes.ofPartition(t, id)}
			if included.disks {
				judged.Disks = sizes.replicaDisks(img, image.PartitionKey{Topic: t.ID, ID: id}, &p)
			}
			if !yield(judged) {
				return
			}
		}
	}
}

// postTopic creates a topic as POST /create_topic does.
func (s *Server) postTopic(r *changeRequest, body api.CreateTopicRequest) (api.CreatedTopic, error) {
	topic, p := toCreateTopicBody(body)
	if p != nil {
		return api.CreatedTopic{}, p
	}
	return s.createTopic(r, topic)
}

// toCreateTopicBody converts the configs of a new topic to strings.
func toCreateTopicBody(body api.CreateTopicRequest) (createTopicBody, *rest.Problem) {
	values, p := configTexts(body.Configs)
	return createTopicBody{
		Name:              body.Name,
		NumPartitions:     body.NumPartitions,
		ReplicationFactor: body.ReplicationFactor,
		Configs:           configsOfNewTopic(values),
	}, p
}

// maxPreviewedTopics limits the topics of one preview, each of which gets its risks or a refusal in the response.
const maxPreviewedTopics = 10_000

// previewTopics says how the creation of some topics, one after the other, would end.
func (s *Server) previewTopics(r *changeRequest, body api.PreviewTopicsRequest) (api.TopicPreviews, error) {
	if len(body.Topics) == 0 || len(body.Topics) > maxPreviewedTopics {
		return api.TopicPreviews{}, rest.BadRequest("The field topics must have from 1 to %d entries.", maxPreviewedTopics)
	}
	var topics []createTopicBody
	var entries []kmsg.CreateTopicsRequestTopic
	for i, entry := range body.Topics {
		topic, p := toCreateTopicBody(entry)
		if p != nil {
			return api.TopicPreviews{}, rest.InEntry(i, "topics", p)
		}
		topics = append(topics, topic)
		entries = append(entries, topic.toKafka())
	}

	r.validateOnly = true // Nothing is created, and each topic gets its risks.
	creations := &plan.CreationPreview{Topics: entries}
	response, err := s.run(r, creations)
	if err := manualError(response.ManualResponse, err); err != nil {
		return api.TopicPreviews{}, err
	}

	result := api.TopicPreviews{Offset: response.Offset}
	for i, answer := range creations.Answers {
		preview := api.TopicPreview{Name: answer.Topic}
		if e := kerr.TypedErrorForCode(answer.ErrorCode); e != nil {
			preview.Error = e.Message
			preview.Detail = valueOr(answer.ErrorMessage, e.Description)
			result.Failed++
		} else {
			preview.Created = new(s.describeCreation(r, topics[i], answer))
		}
		result.Topics = append(result.Topics, preview)
	}
	return result, nil
}

// configsOfNewTopic leaves out the configs whose value is null, so that they keep their defaults.
func configsOfNewTopic(values map[string]*string) map[string]string {
	set := map[string]string{}
	for name, value := range values {
		if value != nil {
			set[name] = *value
			continue
		}

		// An unknown name is a mistake even with null. It is passed on, and the controller refuses it in its own words.
		if _, known := configs.Topic(name); !known {
			set[name] = ""
		}
	}
	return set
}

// patchTopic changes the configs of a topic and adds partitions, all or nothing.
func (s *Server) patchTopic(r *changeRequest, body api.PatchTopicRequest) (api.ChangedTopic, error) {
	values, p := configTexts(body.Configs)
	if p != nil {
		return api.ChangedTopic{}, p
	}
	if values == nil && body.NumPartitions == nil {
		return api.ChangedTopic{}, rest.BadRequest("The body requests no change; add the field numPartitions, configs or both.")
	}

	name := pathParameter(r.Request, "name")
	change := plan.TopicChange{Name: name, Configs: values, NumPartitions: body.NumPartitions}
	response, err := s.run(r, change)
	if err := manualError(response.ManualResponse, err); err != nil {
		return api.ChangedTopic{}, err
	}
	result := api.ChangedTopic{Name: name, TopicID: response.TopicID, Offset: response.Offset}
	if result.Changes = s.viewerOf(r.Request).changesOf(change, response.ManualResponse); result.Changes != nil {
		result.Changed = new(len(result.Changes) > 0)
	}
	result.Validation = r.judged(func() []risks.Risk { return s.topicChangeRisks(r, change) })
	return result, nil
}

// changesOf lists what a request changes in a topic. It returns nil if the caller may not describe all that the request names:
// even an empty list would confirm a guessed value.
func (v viewer) changesOf(change plan.TopicChange, response plan.ManualResponse) []api.TopicChange {
	hidesConfigs := len(change.Configs) > 0 && !v.seesConfigs(image.ConfigTopic, change.Name)
	hidesPartitions := change.NumPartitions != nil && !v.seesTopic(change.Name)
	if hidesConfigs || hidesPartitions {
		return nil
	}

	changes := []api.TopicChange{}
	if after := change.NumPartitions; after != nil && int(*after) != response.PartitionsBefore {
		changes = append(changes, api.TopicChange{
			Name: "numPartitions", Before: new(strconv.Itoa(response.PartitionsBefore)), After: new(strconv.Itoa(int(*after))),
		})
	}
	for _, diff := range response.ConfigDiffs {
		public := func(value *string) *string {
			if value == nil {
				return nil
			}
			return new(query.PublicConfig(image.ConfigTopic, diff.Name, *value))
		}
		changes = append(changes, api.TopicChange{Name: diff.Name, Before: public(diff.Before), After: public(diff.After)})
	}
	return changes
}

// deleteTopicsVersion is the newest version of Kafka's DeleteTopics. Its response contains the topic id.
const deleteTopicsVersion = 6

// deleteTopic deletes one topic, with the same request that a client of Kafka would send.
func (s *Server) deleteTopic(r *changeRequest, _ noBody) (api.ChangedTopic, error) {
	name := pathParameter(r.Request, "name")
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.SetVersion(deleteTopicsVersion)
	req.TimeoutMillis = int32(s.config.CommitTimeout.Milliseconds())
	req.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}

	outcome, err := s.handle(r, req)
	if err != nil {
		return api.ChangedTopic{}, err
	}
	deleted := outcome.Kafka.(*kmsg.DeleteTopicsResponse).Topics[0]
	if err := rest.KafkaError(deleted.ErrorCode, deleted.ErrorMessage); err != nil {
		return api.ChangedTopic{}, err
	}

	judgement := r.judged(func() []risks.Risk { return risks.OfTopicDeletion(name) })
	return api.ChangedTopic{Name: name, TopicID: deleted.TopicID, Offset: outcome.Offset, Validation: judgement}, nil
}
