package record

// Start says how a producer that a log does not know may begin. Such a producer is either new,
// or its batches have been deleted, and only the caller can have evidence of which. If a batch
// overtakes a new producer's first one, the retry of that first one can never be appended.
type Start uint8

const (
	// StartAnywhere accepts any sequence (KIP-360).
	StartAnywhere Start = iota
	// StartAtZero accepts only sequence 0 if the log has never held a record (KAFKA-15591). It is for
	// a producer that cannot have written to a deleted log of the partition. The broker cannot
	// know that of a client, and does not use it.
	StartAtZero
	// StartLater accepts no batch, because the producer is about to retry an earlier one.
	StartLater
)
