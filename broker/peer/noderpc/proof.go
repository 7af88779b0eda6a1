package noderpc

import (
	"crypto/subtle"

	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// A Proof shows that a caller reads the metadata log, which only a controller listener serves. It
// thus confines calls as Kafka confines Envelopes, even if clients share the inter-broker listener.
//
// It holds the incarnation IDs of the caller and of the receiver. They are random, and no API, metric
// or log line may reveal them. One match is enough, because each node may have missed the other's
// restart, but not both: the one that registered later has caught up with the earlier registration.
type Proof [2]uuid.UUID

// ProofFeature is in the registration of a broker that sends proofs. It is never finalized.
const ProofFeature = "sluice.node.proof"

// Prove returns the proof for a call from one node to a broker.
func Prove(image *metadata.Image, from, to metadata.BrokerID) (p Proof) {
	for i, id := range [...]metadata.BrokerID{from, to} {
		if b, registered := image.Broker(id); registered {
			p[i] = b.IncarnationID
		}
	}
	return p
}

// Admitted reports whether a broker may serve the call, as far as its proof decides that.
func (r *Request) Admitted(image *metadata.Image) bool {
	if r.Method == Survey { // its caller's metadata may be stale, and it tells less than a follower's Fetch
		return true
	}
	for b := range image.Brokers() {
		for _, id := range r.Proof {
			if !id.IsZero() && subtle.ConstantTimeCompare(id[:], b.IncarnationID[:]) == 1 {
				return true
			}
		}
	}
	// Apache Kafka sends no proof. Until its last broker is unregistered, CLUSTER_ACTION alone admits a call.
	_, found := image.BrokerWithout(ProofFeature)
	return found
}
