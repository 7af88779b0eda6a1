package storms

// The long jobs that copy, recover or read a topic's history.

import (
	"crypto/rand"
	"fmt"
	"time"

	"sluice/protocol/record"
)

const (
	historyTopic      = "history"
	historyPartitions = 8
	historyKB         = 2_000_000
	largeBatchKB      = 100
)

func gigabytes(kB int) string { return fmt.Sprintf("%g GB", float64(scaled(kB))/1e6) }

// fill writes records of about 1 kB, and returns how many each partition got.
func (c *jobCluster) fill(topic string, totalKB, batchKB int) (records int64) {
	builder := record.NewBuilder(record.Unattributed())
	for range batchKB {
		value := make([]byte, 990-record.HeaderBytes/batchKB)
		_, _ = rand.Read(value)
		builder.Add(record.Record{TimestampMs: time.Now().UnixMilli(), Value: value})
	}
	batch, err := builder.Build()
	must(c, err)
	leader := c.dialLeader()
	for range scaled(totalKB) / historyPartitions / batchKB {
		leader.produce(topic, historyPartitions, batch)
		records += int64(batchKB)
	}
	return records
}

func (c *jobCluster) copyReplicas(totalKB, batchKB int) {
	c.createTopic(historyTopic, historyPartitions, 1)
	c.fill(historyTopic, totalKB, batchKB)
	source := c.segments(1, historyTopic)
	for range *rounds {
		c.reassign(historyTopic, historyPartitions, 1)
		c.awaitRemoval(2, historyTopic)
		c.evict(source)
		c.measure(fmt.Sprintf("copy %s in %d kB batches", gigabytes(totalKB), batchKB),
			func() { c.reassign(historyTopic, historyPartitions, 1, 2) },
			func() time.Duration { return c.timeToCopy(source) })
		c.checkReplicasEqual(historyTopic)
	}
}

// returnAfterKill kills a follower that has flushed no segment, and lets it miss a tenth more.
func (c *jobCluster) returnAfterKill() {
	for round := range *rounds {
		topic := fmt.Sprint(historyTopic, round)
		c.createTopic(topic, historyPartitions, 1, 2)
		c.fill(topic, historyKB, largeBatchKB)
		c.nodes[1].Kill()
		c.awaitISR(1, topic, producerTopic)
		c.fill(topic, historyKB/10, largeBatchKB)
		c.measure(fmt.Sprintf("return with %s unflushed", gigabytes(historyKB)), func() {
			c.nodes[1].Launch()
			c.awaitISR(2, topic, producerTopic)
		}, func() time.Duration { return c.timeToRead(c.segments(2, topic)) })
		c.checkReplicasEqual(topic)
		_, err := c.admin.DeleteTopic(c.Context(), topic)
		must(c, err)
		c.awaitRemoval(1, topic)
		c.awaitRemoval(2, topic)
	}
}

func (c *jobCluster) readHistory() {
	c.createTopic(historyTopic, historyPartitions, 1)
	end := c.fill(historyTopic, historyKB, largeBatchKB)
	files, leader := c.segments(1, historyTopic), c.dialLeader()
	for range *rounds {
		c.evict(files)
		var records int64
		c.measure(fmt.Sprintf("read %s of history", gigabytes(historyKB)), func() {
			leader.consume(historyTopic, historyPartitions, end, func(b record.Batch) { records += int64(b.Count()) })
		}, func() time.Duration { return c.timeToRead(files) })
		if records != end*historyPartitions {
			c.Fatalf("read %d records of %d", records, end*historyPartitions)
		}
	}
}
