package mirror

import (
	"encoding/json"

	"sluice/protocol/uuid"
)

// MarkKey is the topic config that holds a Mark. A topic that has it is read-only. Only the brokers
// change it.
const MarkKey = "sluice.mirror"

// Phase is how far a mirror is with a topic. A topic passes through them in order, and then loses its mark.
type Phase string

// The phases. A topic that the mirror has created begins with Copying.
const (
	Rewinding Phase = "rewinding" // the replicas discard what the source lacks
	Copying   Phase = "copying"
	Sealing   Phase = "sealing" // the leaders end the source's transactions and producers
)

// Mark says that a topic is a copy.
type Mark struct {
	Mirror  string    `json:"mirror"`
	Phase   Phase     `json:"phase"`
	Cluster string    `json:"cluster"` // the source's ID
	Topic   uuid.UUID `json:"topic"`   // the source topic's ID; zero before Kafka 2.8
	// Again means that the discarded records are still wanted, and will be copied again. It is set only in Rewinding.
	Again bool `json:"again,omitempty"`
	// Cuts is set at the end of each rewind that discards records for good. It is here because the
	// metadata outlasts the data disks, and does not depend on the bucket.
	Cuts Cuts `json:"cuts,omitempty"`
}

// MarkIn returns the mark in a topic's configs, or the zero Mark.
func MarkIn(configs map[string]string) (m Mark) {
	if text := configs[MarkKey]; text != "" {
		_ = json.Unmarshal([]byte(text), &m) // only String writes it
	}
	return m
}

// String returns the config's value, which is empty for the zero Mark.
func (m Mark) String() string {
	if m == (Mark{}) {
		return ""
	}
	text, _ := json.Marshal(m) // cannot fail for these types
	return string(text)
}

// In returns the mark with another phase.
func (m Mark) In(phase Phase) Mark {
	m.Phase = phase
	m.Again = false
	return m
}
