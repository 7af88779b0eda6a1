package api

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/api/produce"
	"sluice/broker/backend"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/txn"
	"sluice/internal/auth/acl"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/ext/owntopic"
)

// AddPartitionsToTxn, versions 0 to 5.
//
//	2: PRODUCER_FENCED. 3: flexible. 4: several transactions and verify_only, sent by brokers.
//	5: TRANSACTION_ABORTABLE (KIP-890).
//
// With transaction version 1, clients add the partitions that they are about to write to. When one
// of them does not exist, none is added: the others are OPERATION_NOT_ATTEMPTED.
//
// Differences from Apache Kafka: a request that arrives before the previous one commits is not
// rejected with CONCURRENT_TRANSACTIONS.

const (
	firstAddManyTransactions = 4 // the first version that brokers send
	firstAddFenced           = 2 // adds PRODUCER_FENCED, also to AddOffsetsToTxn
)

func (h *Handlers) addPartitionsToTxn(c *pipeline.Context, request *kmsg.AddPartitionsToTxnRequest) pipeline.Reply {
	response := request.ResponseKind().(*kmsg.AddPartitionsToTxnResponse)
	many := c.Version >= firstAddManyTransactions
	if many && c.RequireCluster(acl.ClusterAction) != nil {
		return pipeline.Respond(pipeline.Failed(request, kerr.ClusterAuthorizationFailed.Code, nil))
	}
	transactions := request.Transactions
	if !many {
		one := kmsg.NewAddPartitionsToTxnRequestTransaction()
		one.TransactionalID, one.ProducerID, one.ProducerEpoch = request.TransactionalID, request.ProducerID, request.ProducerEpoch
		for _, t := range request.Topics {
			one.Topics = append(one.Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic{Topic: t.Topic, Partitions: t.Partitions})
		}
		transactions = []kmsg.AddPartitionsToTxnRequestTransaction{one}
	}
	results := make([]kmsg.AddPartitionsToTxnResponseTransaction, len(transactions))
	if many {
		c.Release() // a broker's request shares its memory with the fetches that it waits for
	}
	reply, complete := c.Pending()
	all := newCountdown(len(transactions), func() {
		if many {
			response.Transactions = results
			complete(response)
			return
		}
		for _, t := range results[0].Topics {
			topic := kmsg.AddPartitionsToTxnResponseTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition{Partition: p.Partition, ErrorCode: p.ErrorCode})
			}
			response.Topics = append(response.Topics, topic)
		}
		complete(response)
	})
	for i := range transactions {
		h.addOrVerify(c, &transactions[i], &results[i], all.done)
	}
	return reply
}

// mayJoin reports whether a topic may be added to a transaction. The only internal topic allowed is
// __consumer_offsets, and only from brokers: clients use AddOffsetsToTxn.
func mayJoin(topic string, version int16) bool {
	return !owntopic.IsCoordinated(topic) || topic == group.Topic && version >= firstAddManyTransactions
}

// addOrVerify serves one transaction of the request.
func (h *Handlers) addOrVerify(c *pipeline.Context, asked *kmsg.AddPartitionsToTxnRequestTransaction, result *kmsg.AddPartitionsToTxnResponseTransaction, done func()) {
	result.TransactionalID = asked.TransactionalID
	result.Topics = make([]kmsg.AddPartitionsToTxnResponseTransactionTopic, len(asked.Topics))
	partitions := make([]txn.TopicPartitions, 0, len(asked.Topics))
	image := h.Controller.Image()
	fromClient := c.Version < firstAddManyTransactions
	denied := fromClient && !c.Authorize(acl.Write, acl.TransactionalID, asked.TransactionalID)
	refused := denied
	for i, t := range asked.Topics {
		if len(t.Partitions) > 0 {
			partitions = append(partitions, txn.TopicPartitions{Topic: t.Topic, Partitions: t.Partitions})
		}
		result.Topics[i].Topic = t.Topic
		result.Topics[i].Partitions = make([]kmsg.AddPartitionsToTxnResponseTransactionTopicPartition, len(t.Partitions))
		topic, exists := image.Topic(t.Topic)
		for j, p := range t.Partitions {
			r := &result.Topics[i].Partitions[j]
			r.Partition = p
			switch {
			case denied:
				r.ErrorCode = kerr.TransactionalIDAuthorizationFailed.Code
			case !mayJoin(t.Topic, c.Version), fromClient && !c.Authorize(acl.Write, acl.Topic, t.Topic):
				r.ErrorCode = kerr.TopicAuthorizationFailed.Code
			case !exists || p < 0 || int(p) >= len(topic.Partitions):
				r.ErrorCode = kerr.UnknownTopicOrPartition.Code
			}
			refused = refused || r.ErrorCode != 0
		}
	}
	// setAll sets each partition's error to the result of code.
	setAll := func(code func(topic string, p *kmsg.AddPartitionsToTxnResponseTransactionTopicPartition) int16) {
		for i := range result.Topics {
			for j := range result.Topics[i].Partitions {
				p := &result.Topics[i].Partitions[j]
				p.ErrorCode = code(result.Topics[i].Topic, p)
			}
		}
	}
	switch producer := producerOf(asked.ProducerID, asked.ProducerEpoch); {
	case refused:
		setAll(func(_ string, p *kmsg.AddPartitionsToTxnResponseTransactionTopicPartition) int16 {
			if p.ErrorCode == 0 {
				return kerr.OperationNotAttempted.Code
			}
			return p.ErrorCode
		})
		done()
	case asked.TransactionalID == "":
		setAll(func(string, *kmsg.AddPartitionsToTxnResponseTransactionTopicPartition) int16 {
			return kerr.InvalidRequest.Code
		})
		done()
	case asked.VerifyOnly:
		h.txns.Submit(asked.TransactionalID, func(m *txn.Machine, _ int64) (machine.Effects, error) {
			var rejection error
			setAll(func(topic string, p *kmsg.AddPartitionsToTxnResponseTransactionTopicPartition) int16 {
				err := m.VerifyPartition(asked.TransactionalID, producer, topic, p.Partition)
				rejection = cmp.Or(rejection, err)
				return backend.ErrorCode(err)
			})
			m.StartsLocated(asked.TransactionalID, producer, losswire.PositionsIn(&asked.UnknownTags))
			return m.ConfirmRejection(asked.TransactionalID, producer, rejection), nil
		}, func(err error) {
			if err != nil {
				failed := c.Code(err)
				setAll(func(string, *kmsg.AddPartitionsToTxnResponseTransactionTopicPartition) int16 { return failed })
			}
			done()
		})
	default:
		add := txn.AddRequest{
			TransactionalID: asked.TransactionalID, Producer: producer, Partitions: partitions,
			TransactionVersion: produce.TransactionVersionOf(c.Version, firstAddManyTransactions),
		}
		h.txns.Submit(asked.TransactionalID, func(m *txn.Machine, nowMs int64) (machine.Effects, error) {
			return m.AddPartitions(nowMs, add)
		}, func(err error) {
			added := c.Code(unfenced(err, c.Version >= firstAddFenced))
			setAll(func(string, *kmsg.AddPartitionsToTxnResponseTransactionTopicPartition) int16 { return added })
			done()
		})
	}
}
