package refusal

import (
	"cmp"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/server"
	"sluice/broker/share/delivery"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/ext/report"
	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/storage/producer"
)

// A cause explains an error to an operator.
type cause struct {
	name    string // of the error, unless it is Kafka's
	reason  string
	setting string // the config or the ACL that decides; empty if there is none
	change  string
	// retried means that a client recovers from the error or fails visibly, so that it counts only if
	// it persists. A producer with acks=0 does neither.
	retried bool
	outage  bool // it ends when the brokers are back, without a change to the client or a setting
}

const (
	checkACL     = "run `sluice acl check`, which names the deciding rule"
	checkTopic   = "run `sluice topic describe`, and start the brokers of the missing replicas"
	checkClient  = "correct or upgrade the client"
	checkLog     = "look in the broker's log for the cause"
	checkTimeout = "make the consumer poll more often, or raise that setting in the consumer"
)

// causeOf explains err, which has the Kafka error code.
func causeOf(kind report.RefusalKind, code int16, err error) cause {
	if e, ok := errors.AsType[Explained](err); ok {
		return cause{name: e.Name, reason: e.Reason, setting: e.Setting, change: clean(e.Change), retried: e.Outage, outage: e.Outage}
	}
	if invalid, ok := errors.AsType[*record.Invalid](err); ok {
		return causeOfInvalid(invalid)
	}
	if rejected, ok := errors.AsType[Rejected](err); ok {
		return causeOfRejection(rejected.Why)
	}
	if dropped, ok := errors.AsType[Dropped](err); ok { // the requests that the broker had not read are lost
		return cause{reason: dropped.Error(), change: "remove that cause; the broker's log has each case, as \"closing a connection\""}
	}
	if missing, ok := errors.AsType[NotCreated](err); ok {
		return missing.cause()
	}
	if _, ok := errors.AsType[*partition.ReadOnly](err); ok {
		return cause{reason: "a mirror copies the topic, which is read-only", setting: mirror.MarkKey, change: "write to the source, or switch over with `sluice mirror stop`"}
	}
	if errors.Is(err, producer.ErrOvertakes) { // its code would blame the replicas
		return cause{reason: "an earlier batch of the producer was refused", change: "remove the cause of that refusal", retried: true}
	}
	if errors.Is(err, delivery.ErrLate) { // a queue's own config overrides the one that its code would name
		return cause{
			reason: "a job's lock expired before its worker answered, so the queue has retried the job or given it up", setting: queuewire.LockMs,
			change: "lower max.poll.records in the worker, or set that config of the group above the time that the jobs of one poll take",
		}
	}
	if code == kerr.PolicyViolation.Code && kind == report.RefusedOffsets {
		return cause{reason: "the broker has no memory for another group", change: "delete unused groups, or add memory"}
	}
	c := causeOfCode(kind, kerr.TypedErrorForCode(code))
	// Such a message says more than the code, which stands for several causes.
	if worded, ok := errors.AsType[Worded](err); ok {
		c.reason = strings.TrimSuffix(worded.Wording(), ".")
		if code == kerr.NotEnoughReplicas.Code {
			c.setting, c.change = "", checkLog
		}
	}
	return c
}

// Explained is the error of an add-on that has a protocol of its own, and so states the cause itself.
type Explained struct {
	Name, Reason, Setting, Change string // as in report.Refusal; Change may have a command, so it is not cut
	Outage                        bool   // clients retry it, and it ends when the brokers are back
}

func (e Explained) Error() string { return e.Reason }

// Worded is an error whose message goes to the client in place of its code's.
type Worded interface {
	error
	Wording() string
}

// NotCreated is the error of a missing topic whose creation the client allows.
type NotCreated struct {
	Enabled bool // the broker allows it too
}

func (n NotCreated) Error() string { return n.cause().reason }

// Unwrap returns the error that the client gets.
func (NotCreated) Unwrap() error { return kerr.UnknownTopicOrPartition }

func (n NotCreated) cause() cause {
	if n.Enabled {
		return cause{reason: "the topic does not exist, and the broker has not created it", change: "run `sluice topic create`, which creates it or says why not", retried: true}
	}
	c := causeOfCode(report.RefusedTopic, kerr.UnknownTopicOrPartition)
	c.setting = "auto.create.topics.enable"
	return c
}

// Dropped is the error of a connection that the server has closed after its first request.
type Dropped struct{ Reason error }

func (d Dropped) Error() string { return d.Reason.Error() }

// Unwrap returns Kafka's error for a connection that closes.
func (Dropped) Unwrap() error { return kerr.NetworkException }

// Rejected is the error of a connection of which the server serves no request.
type Rejected struct{ Why server.Rejection }

func (r Rejected) Error() string { return causeOfRejection(r.Why).reason }

// Unwrap returns Kafka's error for a connection that closes.
func (Rejected) Unwrap() error { return kerr.NetworkException }

func causeOfRejection(why server.Rejection) cause {
	switch why {
	case server.RejectedForCount:
		return cause{
			reason: "the address has too many connections", setting: "max.connections.per.ip",
			change: "close unused clients at that address, or raise its limit in max.connections.per.ip.overrides",
		}
	case server.RejectedForRate:
		return cause{
			reason: "the address opens connections too fast", setting: "connection_creation_rate",
			change: "reuse the clients at that address, or raise that quota", retried: true,
		}
	case server.RejectedForTotal:
		return cause{
			reason: "the broker or the listener has too many connections, so that new ones wait", setting: "max.connections",
			change: "close unused clients, or raise that config and ulimit -n",
		}
	case server.RejectedForMemory:
		return cause{reason: "connections use all of their memory, so that new ones wait", change: "close unused clients, or add memory"}
	case server.RejectedForTLS:
		return cause{reason: "the client uses TLS, and the listener does not", setting: "security.protocol", change: "correct that setting in the client, or connect to a TLS listener"}
	case server.RejectedForPlaintext:
		return cause{reason: "the listener uses TLS, and the client does not", setting: "security.protocol", change: "set it to SSL or SASL_SSL in the client"}
	case server.RejectedForHandshake:
		return cause{
			reason: "the TLS handshake failed, as it does if the client does not trust the broker's certificate",
			change: "run `sluice doctor --tls-ca FILE` with the client's address and authority; the broker's log has the cause, as \"closing a connection\"",
		}
	default:
		return cause{
			reason: "the client has no certificate that the listener trusts", setting: "ssl.client.auth",
			change: "give the client a valid certificate; the broker's log has the cause, as \"closing a connection\"",
		}
	}
}

// causeOfInvalid explains a batch that has failed validation.
func causeOfInvalid(invalid *record.Invalid) cause {
	c := cause{reason: invalid.Message, setting: invalid.Config, change: "correct the producer, or change that config of the topic"}
	switch {
	case strings.HasSuffix(invalid.Config, ".schema.validation"):
		// The validator's message may quote the record.
		c.reason = "a record has no schema that the topic accepts, or does not match it"
		c.change = "correct the producer's serializer, or turn off that config or its equivalent on the topic"
	case invalid.Kind == record.KindTooLarge: // also of a message set
		c.setting = "max.message.bytes"
	case invalid.Config == "":
		c.change = checkClient
	case len(invalid.RecordErrors) > 0:
		c.reason = invalid.RecordErrors[0].Message
	}
	return c
}

// causeOfCode is the table of the errors that need no more than their code.
func causeOfCode(kind report.RefusalKind, code *kerr.Error) cause {
	switch code {
	case kerr.SaslAuthenticationFailed:
		return cause{
			reason: "the client has no credentials that the listener accepts",
			change: "correct the client's credentials or security.protocol; the broker's log has the user and the cause, as \"login failed\"",
		}
	case kerr.IllegalSaslState:
		return cause{reason: "the listener has no SASL", setting: "security.protocol", change: "correct that setting in the client, or connect to a SASL listener"}
	case kerr.TopicAuthorizationFailed:
		return cause{reason: "the user lacks a right on the topic", setting: "ACL " + topicRight(kind) + " on the topic", change: checkACL}
	case kerr.GroupAuthorizationFailed:
		return cause{reason: "the user may not use the group", setting: "ACL READ on the group", change: checkACL}
	case kerr.TransactionalIDAuthorizationFailed:
		return cause{reason: "the user may not use the transactional ID", setting: "ACL WRITE on the transactional ID", change: checkACL}
	case kerr.ClusterAuthorizationFailed:
		return cause{reason: "the user may write to no topic", setting: "ACL WRITE on the topic", change: checkACL}

	case kerr.UnknownTopicOrPartition, kerr.UnknownTopicID:
		return cause{reason: "the topic or the partition does not exist", change: "create the topic, or correct its name in the client", retried: true}
	case kerr.InvalidTopicException:
		return cause{reason: "the topic's name is invalid, or that of an internal topic", change: "correct the name in the client"}

	case kerr.MessageTooLarge:
		if kind == report.RefusedRequest {
			return cause{reason: "the request is too large", setting: "socket.request.max.bytes", change: "lower max.request.size in the client, or raise that config of the broker"}
		}
		return cause{reason: "the batch is too large", setting: "max.message.bytes", change: "send smaller records, or raise that config of the topic"}
	case kerr.RecordListTooLarge:
		return cause{reason: "the batch is larger than a segment", setting: "segment.bytes", change: "send smaller batches, or raise that config of the topic"}
	case kerr.ThrottlingQuotaExceeded:
		return cause{reason: "the client is above its quota", setting: "producer_byte_rate", change: "send less, or raise that quota with `sluice quota set`"}
	case kerr.InvalidTransactionTimeout:
		return cause{
			reason: "the producer's transaction timeout is too long", setting: "transaction.max.timeout.ms",
			change: "lower transaction.timeout.ms in the producer, or raise that config of the broker",
		}
	case kerr.InvalidRequiredAcks:
		return cause{reason: "acks is not 0, 1 or all", setting: "acks", change: "correct that setting in the producer"}
	case kerr.NotEnoughReplicas, kerr.NotEnoughReplicasAfterAppend:
		return cause{reason: "too few replicas are in sync", setting: "min.insync.replicas", change: checkTopic, retried: true, outage: true}
	case kerr.RequestTimedOut:
		return cause{reason: "the replicas did not confirm the write in time", setting: "request.timeout.ms", change: checkTopic, retried: true, outage: true}
	case kerr.NotLeaderForPartition:
		return cause{reason: "the broker does not lead the partition", change: "check that the partition has a leader, and that the client reaches it", retried: true, outage: true}
	case kerr.KafkaStorageError:
		return cause{
			reason: "the partition's disk is full or has failed", setting: "log.dirs",
			change: "free space on that disk or replace it; with --ephemeral, raise sluice.ephemeral.max.bytes", retried: true,
		}
	case kerr.OutOfOrderSequenceNumber:
		return cause{reason: "an earlier batch of the producer is missing", change: "restart the producer", retried: true}
	case kerr.ConcurrentTransactions: // every client retries it, although the code is not marked so
		return cause{reason: "the producer's previous transaction has not ended", change: checkLog, retried: true, outage: true}
	case kerr.InvalidProducerEpoch, kerr.ProducerFenced, kerr.InvalidTxnState, kerr.InvalidProducerIDMapping, kerr.TransactionAbortable:
		return cause{
			reason: "the producer's transaction has ended, or another producer has its transactional ID", setting: "transaction.timeout.ms",
			change: "give each producer its own transactional.id, or raise that setting in the producer", retried: true,
		}

	case kerr.OffsetOutOfRange:
		return cause{
			reason: "the partition does not have the consumer's offset, so that the consumer skips records, repeats them or stops", setting: "auto.offset.reset",
			change: "if retention has removed records that the consumer had not read, raise retention.ms or retention.bytes of the topic",
		}
	case kerr.InvalidSessionTimeout:
		return cause{
			reason: "the consumer's session timeout is outside the broker's limits", setting: "session.timeout.ms",
			change: "set it in the consumer between the broker's group.min.session.timeout.ms and group.max.session.timeout.ms",
		}
	case kerr.GroupMaxSizeReached:
		return cause{
			reason: "the group is full, or the broker has no memory for another member",
			change: "run fewer members; for a full group, raise the broker's group.max.size, group.consumer.max.size, group.share.max.size or group.streams.max.size",
		}
	case kerr.InconsistentGroupProtocol:
		return cause{
			reason: "the group is of another type, or its members have none of the consumer's assignors", setting: "partition.assignment.strategy",
			change: "give the members an assignor in common, or use another group.id",
		}
	case kerr.UnsupportedAssignor:
		return cause{reason: "the broker does not have the consumer's assignor", setting: "group.remote.assignor", change: "set it in the consumer to one of the broker's group.consumer.assignors"}
	case kerr.OffsetMetadataTooLarge:
		return cause{reason: "the offset's metadata is too long", setting: "offset.metadata.max.bytes", change: "commit less metadata, or raise that config of the broker"}
	case kerr.UnknownMemberID:
		// A consumer joins again, but does not repeat a commit.
		return cause{
			reason: "the consumer is not a member of the group, or no longer", setting: "max.poll.interval.ms", retried: kind == report.RefusedGroup,
			change: checkTimeout + "; if its whole process has paused, as at a breakpoint, raise its session instead: " +
				"in a classic group the consumer's session.timeout.ms, and otherwise with `sluice config set group NAME consumer.session.timeout.ms=1m` (or streams.session.timeout.ms)",
		}
	case kerr.FencedInstanceID, kerr.UnreleasedInstanceID:
		return cause{reason: "another consumer has the same instance ID", setting: "group.instance.id", change: "give each consumer its own value, or restart a killed one only once the group has removed it"}
	case kerr.IllegalGeneration, kerr.RebalanceInProgress, kerr.StaleMemberEpoch, kerr.FencedMemberEpoch:
		return cause{reason: "the group keeps rebalancing", setting: "max.poll.interval.ms", change: checkTimeout, retried: true}
	case kerr.ShareSessionNotFound, kerr.InvalidShareSessionEpoch: // a healthy consumer opens a new session
		return cause{reason: "the consumer keeps losing its share session", change: "check its connection to the broker", retried: true}
	case kerr.InvalidRecordState:
		return cause{
			reason: "the consumer does not hold the records, most likely because their lock has expired", setting: "share.record.lock.duration.ms",
			change: "acknowledge sooner, or raise that config of the group",
		}
	case kerr.UnknownServerError:
		return cause{reason: "the broker could not serve the request", change: checkLog}
	}
	c := cause{reason: strings.TrimSuffix(cmp.Or(code.Description, code.Message), "."), change: checkClient, retried: code.Retriable}
	if c.retried {
		c.change, c.outage = checkLog, true
	}
	return c
}

func topicRight(kind report.RefusalKind) string {
	switch kind {
	case report.RefusedRecords:
		return "WRITE"
	case report.RefusedTopic:
		return "DESCRIBE or CREATE"
	}
	return "READ"
}
