package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/IBM/sarama"
)

type saramaClients struct {
	name     string
	admin    sarama.ClusterAdmin
	producer sarama.SyncProducer
	group    sarama.ConsumerGroup
}

func newSarama(bootstrap []string, name string) (application, error) {
	config := sarama.NewConfig()
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Return.Successes = true // a SyncProducer needs this
	config.Consumer.Offsets.Initial = sarama.OffsetOldest

	admin, err := sarama.NewClusterAdmin(bootstrap, config)
	if err != nil {
		return nil, err
	}
	producer, err := sarama.NewSyncProducer(bootstrap, config)
	if err != nil {
		return nil, err
	}
	group, err := sarama.NewConsumerGroup(bootstrap, name, config)
	return &saramaClients{name: name, admin: admin, producer: producer, group: group}, err
}

func (a *saramaClients) brokers() (ids []int32, err error) {
	brokers, _, err := a.admin.DescribeCluster()
	for _, b := range brokers {
		ids = append(ids, b.ID())
	}
	return ids, err
}

func (a *saramaClients) create(topic string) error {
	return a.admin.CreateTopic(topic, &sarama.TopicDetail{NumPartitions: partitions, ReplicationFactor: replicas}, false)
}

func (a *saramaClients) describe(topic string) (led int, err error) {
	topics, err := a.admin.DescribeTopics([]string{topic})
	if err != nil {
		return 0, err
	}
	for _, p := range topics[0].Partitions {
		if p.Leader >= 0 {
			led++
		}
	}
	return led, nil
}

func (a *saramaClients) produce(value string) error {
	text := sarama.StringEncoder(value)
	_, _, err := a.producer.SendMessage(&sarama.ProducerMessage{Topic: a.name, Key: text, Value: text})
	return err
}

func (a *saramaClients) subscribe() error {
	go func() {
		for range time.Tick(time.Second) { // Consume returns at the end of each session
			if err := a.group.Consume(context.Background(), []string{a.name}, printer{}); err != nil {
				log.Println("consumer:", err)
			}
		}
	}()
	return nil
}

// printer prints the records of a group's session.
type printer struct{}

func (printer) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (printer) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (printer) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		fmt.Println("consumed", string(message.Value))
		session.MarkMessage(message, "")
	}
	return nil
}
