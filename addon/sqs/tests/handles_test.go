package tests

import (
	"testing"
	"time"

	"sluice/addon/sqs/sqswire"
	"sluice/broker/brokertest"
	"sluice/protocol/record"
)

// After a restore, an old handle names the offset of a new message, with the mark of the old one.
func TestHandle_OfAnotherRecordAtTheOffset(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(_ *brokertest.Cluster, c sqsClient) {
		c.create("q")
		c.send("q", "old")
		old, _ := sqswire.ParseReceipt("q", c.receive("q", "old")[0].ReceiptHandle)
		c.send("q", "new")
		old.Offset++
		for _, h := range []sqswire.Receipt{old, {Topic: old.Topic, Lease: old.For(&record.Record{})}} {
			stale := sqsMessage{ReceiptHandle: h.Encode("q")}
			c.refused("InvalidParameterValue", "DeleteMessage", "q", stale.handle())
			c.refused("InvalidParameterValue", "ChangeMessageVisibility", "q", stale.hiddenFor(100))
		}
		c.Equal(c.counts("q"), "1 1 0")

		old.Holder = 7 // a positive holder has no mark
		c.do("DeleteMessage", "q", object{"ReceiptHandle": old.Encode("q")})
		c.Equal(c.counts("q"), "0 1 0")
	})
}

func TestLateHandles(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("dead")
		c.create("q", "VisibilityTimeout", "1", "RedrivePolicy", redriveTo("dead", 2))
		c.send("q", "a")
		first := c.receive("q", "a")[0]
		w.Pass(2 * time.Second)
		c.do("ChangeMessageVisibility", "q", first.hiddenFor(30))
		c.receive("q", "")
		w.Pass(31 * time.Second)
		last := c.receive("q", "a")[0]
		c.Equal(last.Attributes["ApproximateReceiveCount"], "2")
		w.Pass(2 * time.Second)
		c.receive("q", "")
		c.refused("InvalidParameterValue", "DeleteMessage", "q", last.handle())
		c.receive("dead", "a")
	})
}

func TestEarlierHandle_ChangesTheVisibilityOfALaterDelivery(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("q")
		c.send("q", "a")
		first := c.receiveWith("q", object{"VisibilityTimeout": 0}, "a")[0]
		c.receive("q", "a")
		c.do("ChangeMessageVisibility", "q", first.hiddenFor(0))
		third := c.receiveWith("q", object{"VisibilityTimeout": 0}, "a")[0]
		c.do("ChangeMessageVisibility", "q", first.hiddenFor(3600))
		w.RestartUnconverged(1)
		c.receive("q", "")
		c.do("DeleteMessage", "q", third.handle())
		c.Equal(c.counts("q"), "0 0 0")
	})
}

func TestFIFOReceive_ReturnsSeveralOfOneGroup(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(_ *brokertest.Cluster, c sqsClient) {
		c.create("q.fifo")
		c.send("q.fifo", "a1", "b1", "a2", "a3", "b2", "a4")
		held := c.receiveWith("q.fifo", object{"MaxNumberOfMessages": 3}, "a1 a2 a3")
		c.do("ChangeMessageVisibility", "q.fifo", held[0].hiddenFor(0))
		c.do("DeleteMessage", "q.fifo", held[1].handle())
		again := c.receive("q.fifo", "b1 b2 a1") // a4 waits for a3
		c.do("ChangeMessageVisibility", "q.fifo", held[2].hiddenFor(0))
		c.receive("q.fifo", "") // and a3 for a1
		c.do("DeleteMessage", "q.fifo", again[2].handle())
		c.receive("q.fifo", "a3 a4")
	})
}

func TestMoveTask_WaitsForAMessageInFlight(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("dead.fifo")
		c.create("q.fifo", "RedrivePolicy", redriveTo("dead.fifo", 1))
		c.send("dead.fifo", "a1", "a2", "a3")
		c.receiveWith("dead.fifo", object{"MaxNumberOfMessages": 1, "VisibilityTimeout": 10}, "a1")
		c.do("StartMessageMoveTask", "", object{"SourceArn": arn("dead.fifo"), "DestinationArn": arn("q.fifo")})
		w.Pass(20 * time.Second)
		c.receive("q.fifo", "a1 a2")
	})
}
