package main

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/IBM/sarama"
)

func saramaConfig(name string) *sarama.Config {
	config := sarama.NewConfig()
	config.ClientID = name
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Return.Successes = true // a SyncProducer needs this
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	return config
}

func saramaProducer(name, bootstrap string) (func() error, error) {
	producer, err := sarama.NewSyncProducer([]string{bootstrap}, saramaConfig(name))
	return func() error {
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: "produced", Value: sarama.StringEncoder("x")})
		return err
	}, err
}

func saramaConsumer(name, bootstrap string) (func() error, error) {
	group, err := sarama.NewConsumerGroup([]string{bootstrap}, name, saramaConfig(name))
	if err != nil {
		return nil, err
	}

	results := make(receiver)
	go func() {
		for ; ; time.Sleep(time.Second) { // Consume returns at the end of each session
			if err := group.Consume(context.Background(), []string{"consumed"}, results); err != nil {
				results <- err
			}
		}
	}()
	return func() error { return <-results }, nil
}

// receiver gets nil for each record of a group's session.
type receiver chan error

func (receiver) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (receiver) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (r receiver) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		r <- nil
		session.MarkMessage(message, "")
	}
	return nil
}

func saramaAdmin(name, bootstrap string) (func() error, error) {
	return saramaAdminWith(saramaConfig(name), bootstrap)
}

func saramaAdminWithoutFullMetadata(name, bootstrap string) (func() error, error) {
	config := saramaConfig(name)
	config.Metadata.Full = false
	return saramaAdminWith(config, bootstrap)
}

func saramaAdminWith(config *sarama.Config, bootstrap string) (func() error, error) {
	admin, err := sarama.NewClusterAdmin([]string{bootstrap}, config)
	return func() error {
		// ListTopics never refreshes the nodes, but the other calls do after a failure. If they did not run after its failure, the
		// outcome would depend on which call the broker's death interrupts.
		_, listErr := admin.ListTopics()
		_, describeErr := admin.DescribeTopics([]string{"consumed"})
		createErr := admin.CreateTopic("refused", &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: tooManyReplicas}, false)
		if errors.Is(createErr, sarama.ErrInvalidReplicationFactor) {
			createErr = nil
		}
		return cmp.Or(listErr, describeErr, createErr)
	}, err
}
