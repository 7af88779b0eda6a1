package owntopic

import (
	"errors"
	"fmt"
)

// The records of a Sealed topic are trusted, but Apache Kafka and earlier releases let clients write to it
// like to any other. A topic of that name is therefore read only if it has SealKey, which shows that it
// was created when every broker refused Produce. No earlier controller knows that config.
const (
	// SealKey is the topic config that marks a sealed topic.
	SealKey = "sluice.sealed"
	// SealFeature is in the registration of a broker that refuses Produce. It is never finalized.
	SealFeature = "sluice.sealed.topics"
)

// CheckSealChange returns the reason why a topic's overrides must not go from before to after, or nil.
// Unlike the other checks, it does not depend on ProtectionKey.
func CheckSealChange(name string, before, after map[string]string, exists, allBrokersSeal bool) error {
	switch {
	case before[SealKey] == after[SealKey]:
		return nil
	case exists || !Find(name).Sealed:
		return errors.New("Only the brokers set " + SealKey + ", when they create a topic of their own.")
	case !allBrokersSeal:
		return fmt.Errorf("The topic %s cannot be created until every registered broker has been upgraded.", name)
	}
	return nil
}

// CheckSeal returns the reason why the brokers must not read an existing topic, or nil.
func CheckSeal(name string, overrides map[string]string) error {
	if !Find(name).Sealed || same(overrides[SealKey], "true") {
		return nil
	}
	return fmt.Errorf("clients may have written to it, because it lacks %s=true: set its config %s=false and delete it", SealKey, ProtectionKey)
}
