package main

import (
	"context"
	"fmt"
	"log"

	"github.com/segmentio/kafka-go"
)

type kafkaGo struct {
	bootstrap []string
	name      string
	admin     *kafka.Client
	producer  *kafka.Writer
}

func newKafkaGo(bootstrap []string, name string) (application, error) {
	addr := kafka.TCP(bootstrap...)
	producer := &kafka.Writer{
		Addr: addr, Topic: name, RequiredAcks: kafka.RequireAll,
		BatchSize: 1, // otherwise each record waits a second for others
	}
	return &kafkaGo{bootstrap: bootstrap, name: name, admin: &kafka.Client{Addr: addr}, producer: producer}, nil
}

func (a *kafkaGo) brokers() (ids []int32, err error) {
	response, err := a.admin.Metadata(context.Background(), &kafka.MetadataRequest{})
	if err != nil {
		return nil, err
	}
	for _, b := range response.Brokers {
		ids = append(ids, int32(b.ID))
	}
	return ids, nil
}

func (a *kafkaGo) create(topic string) error {
	response, err := a.admin.CreateTopics(context.Background(), &kafka.CreateTopicsRequest{
		Topics: []kafka.TopicConfig{{Topic: topic, NumPartitions: partitions, ReplicationFactor: replicas}},
	})
	if err != nil {
		return err
	}
	return response.Errors[topic]
}

func (a *kafkaGo) describe(topic string) (led int, err error) {
	response, err := a.admin.Metadata(context.Background(), &kafka.MetadataRequest{Topics: []string{topic}})
	if err != nil {
		return 0, err
	}
	for _, p := range response.Topics[0].Partitions {
		if p.Leader.Host != "" {
			led++
		}
	}
	return led, response.Topics[0].Error
}

func (a *kafkaGo) produce(value string) error {
	return a.producer.WriteMessages(context.Background(), kafka.Message{Key: []byte(value), Value: []byte(value)})
}

func (a *kafkaGo) subscribe() error {
	consumer := kafka.NewReader(kafka.ReaderConfig{Brokers: a.bootstrap, GroupID: a.name, Topic: a.name})
	go func() {
		for {
			// Unlike ReadMessage, this returns the record even if the commit fails.
			message, err := consumer.FetchMessage(context.Background())
			if err == nil {
				fmt.Println("consumed", string(message.Value))
				err = consumer.CommitMessages(context.Background(), message)
			}
			if err != nil {
				log.Println("consumer:", err)
			}
		}
	}()
	return nil
}
