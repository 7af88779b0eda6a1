package console

import "slices"

type transaction struct {
	ID            string           `json:"id"`
	State         string           `json:"state"`
	ProducerID    int64            `json:"producer_id,string"`
	ProducerEpoch int16            `json:"producer_epoch"`
	Coordinator   int32            `json:"coordinator"`
	StartMs       int64            `json:"start_ms"`
	TimeoutMs     int32            `json:"timeout_ms"`
	Partitions    []topicPartition `json:"partitions"`
}

var openTransactionStates = []string{"Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"}

func (c *call) transactions(empty) (open []transaction, err error) {
	listed, err := c.admin.ListTransactions(c, nil, openTransactionStates)
	if err != nil || len(listed) == 0 {
		return nil, err
	}
	described, err := c.admin.DescribeTransactions(c, listed.TransactionalIDs()...)
	for _, d := range described.Sorted() {
		if !slices.Contains(openTransactionStates, d.State) { // it ended in between
			continue
		}
		t := transaction{
			ID: d.TxnID, State: d.State, ProducerID: d.ProducerID, ProducerEpoch: d.ProducerEpoch,
			Coordinator: d.Coordinator, StartMs: d.StartTimestamp - c.node.ClockOffsetMs, TimeoutMs: d.TimeoutMillis,
		}
		d.Topics.Each(func(topic string, p int32) { t.Partitions = append(t.Partitions, topicPartition{topic, p}) })
		slices.SortFunc(t.Partitions, topicPartition.compare)
		open = append(open, t)
	}
	return open, err
}
