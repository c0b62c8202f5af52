package main

import (
	"context"
	"errors"

	"github.com/segmentio/kafka-go"
)

func kafkaGoProducer(name, bootstrap string) (func() error, error) {
	writer := &kafka.Writer{
		Addr: kafka.TCP(bootstrap), Transport: &kafka.Transport{ClientID: name}, Topic: "produced", RequiredAcks: kafka.RequireAll,
	}
	return func() error { return writer.WriteMessages(context.Background(), kafka.Message{Value: []byte("x")}) }, nil
}

func kafkaGoConsumer(name, bootstrap string) (func() error, error) {
	dialer := *kafka.DefaultDialer
	dialer.ClientID = name
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: []string{bootstrap}, Dialer: &dialer, GroupID: name, Topic: "consumed"})
	return func() error {
		_, err := reader.FetchMessage(context.Background())
		return err
	}, nil
}

func kafkaGoAdmin(name, bootstrap string) (func() error, error) {
	admin := &kafka.Client{Addr: kafka.TCP(bootstrap), Transport: &kafka.Transport{ClientID: name}}
	return func() error {
		ctx := context.Background()
		if _, err := admin.Metadata(ctx, &kafka.MetadataRequest{}); err != nil {
			return err
		}
		if _, err := admin.Metadata(ctx, &kafka.MetadataRequest{Topics: []string{"consumed"}}); err != nil {
			return err
		}

		topic := kafka.TopicConfig{Topic: "refused", NumPartitions: 1, ReplicationFactor: tooManyReplicas}
		response, err := admin.CreateTopics(ctx, &kafka.CreateTopicsRequest{Topics: []kafka.TopicConfig{topic}})
		if err != nil {
			return err
		}
		if err := response.Errors["refused"]; !errors.Is(err, kafka.InvalidReplicationFactor) {
			return err
		}
		return nil
	}, nil
}
