package report

// RefusalKind says what a broker has refused.
type RefusalKind string

// The kinds. Each is also the first word of its finding's code.
const (
	RefusedRecords          RefusalKind = "records"          // Produce, or a producer's request for an ID or about its transaction
	RefusedTransaction      RefusalKind = "transaction"      // aborted for its timeout; it has no client, because no request is involved
	RefusedOffsets          RefusalKind = "offsets"          // OffsetCommit or TxnOffsetCommit
	RefusedAcknowledgements RefusalKind = "acknowledgements" // of a share consumer
	RefusedTopic            RefusalKind = "topic"            // Metadata, for a topic that the client names
	RefusedFetch            RefusalKind = "fetch"            // a consumer's request for records or for a partition's offsets
	RefusedGroup            RefusalKind = "group"            // a consumer's request for its coordinator, its membership or its committed offsets
	RefusedRequest          RefusalKind = "request"          // the broker has closed the connection, as it does for a request that is too large
	RefusedLogin            RefusalKind = "login"            // by SASL or a certificate, or a request without one
	RefusedConnection       RefusalKind = "connection"       // before its first request, so that the client has no ID
	RefusedSchema           RefusalKind = "schema"           // by the registry; the client's ID is its User-Agent
)

// Refusals is what a broker has recently refused.
type Refusals struct {
	Latest []Refusal `json:"latest,omitempty"`
	More   int       `json:"more,omitempty"` // left out of Latest
}

// Fit returns the refusals without the last ones, as far as MaxBytes demands.
func (r Refusals) Fit() Refusals {
	for len(marshal(r)) > MaxBytes {
		r.Latest = r.Latest[:len(r.Latest)-1]
		r.More++
	}
	return r
}

// Refusal sums up the requests of one client that failed for one reason.
type Refusal struct {
	Kind     RefusalKind `json:"kind"`
	ClientID string      `json:"clientId"`
	User     string      `json:"user,omitempty"` // empty without a login
	Host     string      `json:"host,omitempty"`
	Topic    string      `json:"topic,omitempty"`
	Group    string      `json:"group,omitempty"`
	Subject  string      `json:"subject,omitempty"`
	Error    string      `json:"error"` // Kafka's name for the code, or the registry's number
	Reason   string      `json:"reason"`
	Setting  string      `json:"setting,omitempty"` // the config or the ACL that decides
	Change   string      `json:"change"`
	// Unanswered means that the producer uses acks=0, and so was not told.
	Unanswered bool `json:"unanswered,omitempty"`
	// Ended means that the cause was an outage, and that the client no longer gets the error.
	Ended bool  `json:"ended,omitempty"`
	Count int64 `json:"count"` // once for each partition of a request
	AgeMs int64 `json:"ageMs"` // of the last occurrence
}
