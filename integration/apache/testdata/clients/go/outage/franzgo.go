package main

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func franzGoProducer(name, bootstrap string) (func() error, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.ClientID(name))
	return func() error {
		return client.ProduceSync(context.Background(), &kgo.Record{Topic: "produced", Value: []byte("x")}).FirstErr()
	}, err
}

func franzGoConsumer(name, bootstrap string) (func() error, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.ClientID(name), kgo.ConsumerGroup(name), kgo.ConsumeTopics("consumed"))
	return func() error {
		for {
			fetches := client.PollFetches(context.Background())
			if fetches.NumRecords() > 0 {
				return nil
			}
			if err := fetches.Err(); err != nil {
				return err
			}
		}
	}, err
}

func franzGoAdmin(name, bootstrap string) (func() error, error) {
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(bootstrap), kgo.ClientID(name))
	return func() error {
		ctx := context.Background()
		if _, err := admin.ListTopics(ctx); err != nil {
			return err
		}
		if _, err := admin.ListTopics(ctx, "consumed"); err != nil {
			return err
		}
		if _, err := admin.CreateTopic(ctx, 1, tooManyReplicas, nil, "refused"); !errors.Is(err, kerr.InvalidReplicationFactor) {
			return err
		}
		return nil
	}, err
}
