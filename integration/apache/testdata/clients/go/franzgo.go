package main

import (
	"context"
	"fmt"
	"log"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

type franzGo struct {
	bootstrap []string
	name      string
	admin     *kadm.Client
	producer  *kgo.Client
}

func newFranzGo(bootstrap []string, name string) (application, error) {
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(bootstrap...))
	if err != nil {
		return nil, err
	}
	producer, err := kgo.NewClient(kgo.SeedBrokers(bootstrap...))
	return &franzGo{bootstrap: bootstrap, name: name, admin: admin, producer: producer}, err
}

func (a *franzGo) brokers() ([]int32, error) {
	brokers, err := a.admin.ListBrokers(context.Background())
	return brokers.NodeIDs(), err
}

func (a *franzGo) create(topic string) error {
	_, err := a.admin.CreateTopic(context.Background(), partitions, replicas, nil, topic)
	return err
}

func (a *franzGo) describe(topic string) (led int, err error) {
	topics, err := a.admin.ListTopics(context.Background(), topic)
	if err != nil {
		return 0, err
	}
	for _, p := range topics[topic].Partitions {
		if p.Leader >= 0 {
			led++
		}
	}
	return led, topics.Error()
}

func (a *franzGo) produce(value string) error {
	record := &kgo.Record{Topic: a.name, Key: []byte(value), Value: []byte(value)}
	return a.producer.ProduceSync(context.Background(), record).FirstErr()
}

func (a *franzGo) subscribe() error {
	consumer, err := kgo.NewClient(kgo.SeedBrokers(a.bootstrap...), kgo.ConsumerGroup(a.name), kgo.ConsumeTopics(a.name))
	if err != nil {
		return err
	}
	go func() {
		for {
			fetches := consumer.PollFetches(context.Background())
			if err := fetches.Err(); err != nil {
				log.Println("consumer:", err)
			}
			for record := range fetches.RecordsAll() {
				fmt.Println("consumed", string(record.Value))
			}
		}
	}()
	return nil
}
