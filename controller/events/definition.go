package events

// This file keeps the definition of a deleted topic in the event of its deletion: the replication factor and the
// configs. After a deletion by mistake, `yakt events --recreate` prints the command that creates the topic again.

import (
	"strconv"
	"strings"

	"yakt/controller/image"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/query"
	"yakt/records/text/shell"
)

// replicationFactorName is the name of the first value of a TopicCreated or a TopicDeleted. The other values are the topic's
// configs. A creation that an earlier release has recorded lacks it.
const replicationFactorName = "replicationFactor"

// NewReplicationFactor returns the first value of the event that creates a topic.
func NewReplicationFactor(replicas int) Value {
	return Value{Name: replicationFactorName, After: new(strconv.Itoa(replicas))}
}

// Definition returns the values of the event that deletes a topic. The image must still have the topic.
func Definition(img *image.Image, t *image.Topic) []Value {
	factor := strconv.Itoa(replicationFactor(img, t))
	values := []Value{{Name: replicationFactorName, Before: &factor}}

	for name, value := range img.Configs(image.ConfigTopic, t.Name) {
		// The lists of throttled replicas name replicas that are gone with the topic.
		if strings.HasSuffix(name, ".replication.throttled.replicas") {
			continue
		}

		// PublicConfig only changes an empty value if it hides the config. The history must not record such a value.
		secret := query.PublicConfig(image.ConfigTopic, name, "") != ""
		if secret {
			value = ""
		}
		values = append(values, Value{Name: name, Before: &value, Secret: secret})
	}
	return values
}

// replicationFactor returns the number of replicas of a topic's first partition. While that partition moves, it has
// both old and new replicas, so only those count that it will have afterwards.
func replicationFactor(img *image.Image, t *image.Topic) int {
	first, _ := t.Partition(0)
	move, _ := goals.MoveOf(img, image.PartitionKey{Topic: t.ID})
	return len(move.Target(&first))
}

// Recreation returns the command that creates a deleted topic again, without its records. It returns "" if the
// event lacks the definition: it is from an earlier release, or the caller may not describe the topic's configs.
func (e *Event) Recreation() string {
	if e.Type != TopicDeleted {
		return ""
	}
	factor := e.valueBefore(replicationFactorName)
	if factor == "" {
		return ""
	}

	flags := []string{"--partitions=" + strconv.Itoa(e.Count), "--replicas=" + factor}
	for _, v := range e.Values {
		isConfig := v.Name != replicationFactorName
		isRecorded := !v.Secret && v.Before != nil
		if isConfig && isRecorded {
			flags = append(flags, "--topic-config="+v.Name+"="+*v.Before)
		}
	}
	return shell.Command("topics create", []string{e.Topic}, flags...)
}
