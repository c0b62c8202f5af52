package client

import (
	"fmt"
	"net/http"
	"regexp"

	"yakt/controller/query"
)

// partitionName matches a partition as Kafka and YAKt print it.
var partitionName = regexp.MustCompile(`^(.+)-([0-9]+)$`)

// HintAtPartition adds a hint to the error of a command whose unknown topic is the name of a partition.
func HintAtPartition(err error, command, topic string, flags ...string) error {
	parts := partitionName.FindStringSubmatch(topic)
	if Status(err) != http.StatusNotFound || parts == nil {
		return err
	}
	return fmt.Errorf("%w\nif you mean a partition, run `%s`", err, query.Command(command, parts[1:], flags...))
}
