package events

import (
	"strconv"
	"strings"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/controller/query"
)

// replicationFactorName is the first value of a TopicDeleted. The others are the topic's configs.
const replicationFactorName = "replicationFactor"

// Definition returns the values of the event that deletes a topic.
func Definition(img *image.Image, t *image.Topic) []Value {
	first, _ := t.Partition(0)
	move, _ := goals.MoveOf(img, goals.Partition{Topic: t.ID})
	values := []Value{{Name: replicationFactorName, Before: new(strconv.Itoa(len(move.Target(&first))))}}
	for name, value := range img.Configs(image.ConfigTopic, t.Name) {
		secret := query.PublicConfig(image.ConfigTopic, name, "") != ""
		if secret {
			value = ""
		}
		if !strings.HasSuffix(name, ".replication.throttled.replicas") { // they name replicas that are gone
			values = append(values, Value{Name: name, Before: &value, Secret: secret})
		}
	}
	return values
}

// Recreation returns the command that creates a deleted topic again, without its records. It returns "" if the
// event lacks the definition: it is from an earlier release, or the caller may not describe the topic's configs.
func (e *Event) Recreation() string {
	if e.Type != TopicDeleted || e.valueBefore(replicationFactorName) == "" {
		return ""
	}
	words := []string{
		"kafka-topics.sh --bootstrap-server BROKER --create", query.ShellWord("--topic=" + e.Topic),
		"--partitions", strconv.Itoa(e.Count), "--replication-factor", query.ShellWord(e.valueBefore(replicationFactorName)),
	}
	for _, v := range e.Values {
		if v.Name != replicationFactorName && !v.Secret && v.Before != nil {
			words = append(words, "--config", query.ShellWord(v.Name+"="+*v.Before))
		}
	}
	return strings.Join(words, " ")
}
