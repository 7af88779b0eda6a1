// Package waitwire holds what the broker and a test's waits agree on beyond Kafka's protocol.
package waitwire

// ClientID is the client ID of a wait. A broker keeps such requests from the faults and traces that a
// test means for its own clients.
const ClientID = "sluice-wait"

// AbandonedState is the state that only a wait sees, of a classic group whose members have all been killed.
const AbandonedState = "Abandoned"
