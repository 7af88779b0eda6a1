package tier

import (
	"testing"

	"sluice/protocol/ext/bucket"
	"sluice/protocol/logrecord"
	"sluice/replication/metadata"
)

// A broker of Apache Kafka would get the turn for the backups, and make none.
func TestMayWrite_OnlyABrokerThatSaysSo(t *testing.T) {
	for name, features := range map[string][]logrecord.FeatureRange{
		"Kafka":     nil,
		"read-only": {{Name: bucket.WriterFeature}},
		"a writer":  {{Name: bucket.WriterFeature, MaxSupportedVersion: 1}},
	} {
		m := metadata.NewMachine(metadata.Settings{})
		if err := m.Replay(0, &logrecord.RegisterBrokerRecord{Features: features}); err != nil {
			t.Fatal(err)
		}
		if b, _ := m.Publish(metadata.NoBroker).Next.Broker(0); MayWrite(b) != (name == "a writer") {
			t.Errorf("%s may write: %t", name, MayWrite(b))
		}
	}
}
