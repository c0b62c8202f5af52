package plan

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
)

// TopicChange is the request of [ChangeTopic].
type TopicChange struct {
	Name          string
	Configs       map[string]*string // to set; nil deletes a config
	NumPartitions *int32             // afterwards; nil: as many as before
}

// ChangeTopic changes configs like [IncrementalAlterConfigs] and adds partitions like
// [CreatePartitions], with the permissions of both. Unlike two requests, it does all or nothing. It
// accepts the present number of partitions, so a caller may repeat it.
func ChangeTopic(v *View, c TopicChange) (ManualResponse, Result) {
	topic, refused := v.topicToChange(c)
	if refused != nil {
		return refuseManual(refused)
	}
	recs, refused := v.changeTopicConfigs(c)
	if refused != nil {
		return refuseManual(refused)
	}
	var quota *mutations
	if c.NumPartitions != nil && int(*c.NumPartitions) != topic.NumPartitions() {
		if excess := checkNewPartitions(int64(*c.NumPartitions) - int64(topic.NumPartitions())); excess != nil {
			return refuseManual(excess)
		}
		quota = v.mutations(true)
		added, refused := v.growTopic(&kmsg.CreatePartitionsRequestTopic{Topic: c.Name, Count: *c.NumPartitions}, quota)
		if refused != nil {
			return refuseManual(refused)
		}
		recs = append(recs, added...)
	}
	if excess := checkRecordCount(recs); excess != nil {
		return refuseManual(excess)
	}
	return ManualResponse{TopicID: topic.ID}, Result{Records: recs, Bucket: quota.result()}
}

// topicToChange checks the permissions first, so that a refusal does not tell whether the topic
// exists. A change without partitions counts as one of configs, even if it has none.
func (v *View) topicToChange(c TopicChange) (*image.Topic, *Refusal) {
	var denied *Refusal
	if c.NumPartitions != nil {
		denied = v.needs(access.Alter, access.Topic(c.Name))
	}
	if denied == nil && (len(c.Configs) > 0 || c.NumPartitions == nil) {
		denied = v.needs(access.AlterConfigs, access.Topic(c.Name))
	}
	if denied != nil {
		return nil, denied
	}
	return v.findTopic(c.Name, records.ZeroUUID)
}

// changeTopicConfigs returns the records for the configs of a change.
func (v *View) changeTopicConfigs(c TopicChange) ([]records.Record, *Refusal) {
	if len(c.Configs) == 0 {
		return nil, nil
	}
	var changes []configChange
	for _, key := range slices.Sorted(maps.Keys(c.Configs)) {
		// Kafka's request deletes a misspelled config without a word, and the intended one stays.
		_, known := configs.TopicWith(v.Settings.Properties, key)
		if _, set := v.Image.Config(image.ConfigTopic, c.Name, key); !known && !set {
			return nil, unknownTopicConfig(key)
		}
		changes = append(changes, configChange{key, c.Configs[key]})
	}
	answers, recs := v.alterConfigs([]configResource{{image.ConfigTopic, c.Name}},
		func(int) ([]configChange, *Refusal) { return changes, nil })
	return recs, answers[0].refusal
}
