package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/IBM/sarama"
)

func startSarama() commands {
	config := sarama.NewConfig()
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.IsolationLevel = sarama.ReadCommitted
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Producer.Transaction.ID = transactionalID
	config.Producer.Idempotent = true
	// Sarama requires these three of a synchronous, idempotent producer.
	config.Producer.Return.Successes = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Net.MaxOpenRequests = 1

	group := must(sarama.NewConsumerGroup(bootstrap, topic, config))
	go func() {
		for {
			if err := group.Consume(context.Background(), []string{topic}, saramaHandler{}); err != nil {
				log.Print(err)
				time.Sleep(time.Second)
			}
		}
	}()

	producer := must(sarama.NewSyncProducer(bootstrap, config))
	newRecord := func(partition int32, key, value []byte) *sarama.ProducerMessage {
		return &sarama.ProducerMessage{Topic: topic, Partition: partition, Key: sarama.ByteEncoder(key), Value: sarama.ByteEncoder(value)}
	}
	send := func(records []*sarama.ProducerMessage) error {
		err := producer.SendMessages(records)
		if each, ok := errors.AsType[sarama.ProducerErrors](err); ok {
			return each[0] // the list's own message has no cause
		}
		return err
	}
	return commands{
		"start": func() error {
			records := scanRecords(newRecord)
			return start(func() error { return send(records) })
		},
		"wait": wait, "begin": producer.BeginTxn, "commit": producer.CommitTxn, "abort": producer.AbortTxn,
	}
}

type saramaHandler struct{}

func (saramaHandler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (saramaHandler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (saramaHandler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		fmt.Println("read", string(message.Key))
		session.MarkMessage(message, "")
	}
	return nil
}
