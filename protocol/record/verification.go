package record

// TransactionsV2 is the first transaction.version with a producer epoch per transaction (KIP-890).
const TransactionsV2 = 2

// Verification is the coordinator's confirmation for a batch that may start a transaction in a log.
// It keeps a race with a marker, or a partition never added to the transaction, from leaving a
// hanging transaction (KIP-890). The zero value checks nothing, as on followers.
type Verification struct {
	Required bool  // reject an unverified batch unless its transaction is already open
	AsOf     int64 // log end offset before the successful verification; NoOffset without one
	// LeaderEpoch is the epoch of AsOf, which is meaningless once another leader has appended.
	LeaderEpoch LeaderEpoch
	// TransactionVersion is the client's. From TransactionsV2 on, no marker can have intervened.
	TransactionVersion int16
}
