package tests

// What a mirror does where the two registries disagree.

import (
	"encoding/json"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/registry/schemas"
	"sluice/broker/assembly/broker"
	"sluice/client"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
)

// runRegistries gives a test the registries of both clusters, before the mirror exists.
func runRegistries(t *testing.T, test func(l mirrorLink, theirs, ours *schemas.Client)) {
	t.Helper()
	runMirror(t, 1, func(l mirrorLink) {
		open := func(address string) *schemas.Client {
			c, err := schemas.New(schemas.Options{URL: address, HTTP: l.HTTP()})
			l.Must(err)
			return c
		}
		test(l, open("http://old:8081"), open("http://new:8081"))
	}, func(source, destination *broker.Config) {
		source.SchemaRegistry, destination.SchemaRegistry = "old:8081", "new:8081"
	})
}

func (l mirrorLink) createWithRegistry() {
	l.createWith(definition.Source{Registry: &definition.Registry{URL: "http://old:8081"}}, mirror.Spec{Topics: []string{".*"}})
}

func (l mirrorLink) deleteForGood(registry *schemas.Client, subject string, version int) {
	l.Must(registry.DeleteVersion(l.Context(), subject, version, false))
	l.Must(registry.DeleteVersion(l.Context(), subject, version, true))
}

func storedAvro(subject string, id int32, text string) schemas.Stored {
	return schemas.Stored{Subject: subject, Version: 1, ID: id, Type: "AVRO", Text: text}
}

func TestMirrorSchemas_AConflictHoldsOnlyItsOwnRecords(t *testing.T) {
	t.Parallel()
	runRegistries(t, func(l mirrorLink, theirs, ours *schemas.Client) {
		// The source has deleted this version for good, and has used its number again.
		l.Must(ours.Import(l.Context(), []schemas.Stored{storedAvro("a", 1, `{"type":"fixed","name":"A","size":1}`)}))
		l.Must(ours.Import(l.Context(), []schemas.Stored{storedAvro("own", 5, `"long"`)}))
		l.Must(theirs.Import(l.Context(), []schemas.Stored{storedAvro("d", 5, `"string"`)}))
		referrer := storedAvro("b", 3, `{"type":"array","items":"A"}`)
		referrer.References = []schemas.Reference{{Name: "A", Subject: "a", Version: 1}}
		l.Must(theirs.Import(l.Context(), []schemas.Stored{storedAvro("a", 2, `{"type":"fixed","name":"A","size":2}`), referrer, storedAvro("c", 4, `"int"`)}))
		for topic, id := range map[string]byte{"a": 2, "b": 3, "c": 4, "d": 5} {
			l.source.CreateTopic(topic, 1)
			l.Must(l.source.Kafka.ProduceSync(l.Context(), &kgo.Record{Topic: topic, Value: []byte{0, 0, 0, 0, id, 2}}).FirstErr())
		}
		l.createWithRegistry()
		l.awaitCopy("c")
		subjects, err := ours.Subjects(l.Context())
		l.Must(err)
		l.Equal(subjects, "[a c own]")
		findings := l.verify(false).Findings
		l.Contains(findings, "a-0 is in state conflict")
		l.Contains(findings, "b-0 is in state conflict")
		l.Contains(findings, "d-0 is in state conflict")

		l.deleteForGood(ours, "a", 1)
		l.awaitCopy("a", "b")
	})
}

func TestMirrorSchemas_TheAuditNamesLostRulesAndConfigs(t *testing.T) {
	t.Parallel()
	runRegistries(t, func(l mirrorLink, theirs, ours *schemas.Client) {
		first, second := storedAvro("s", 1, `"int"`), storedAvro("s", 2, `"long"`)
		second.Version = 2
		l.Must(ours.Import(l.Context(), []schemas.Stored{first})) // as release 0.4 has copied it
		first.RuleSet = json.RawMessage(`{"domainRules":[{"name":"r","kind":"CONDITION","mode":"WRITE","type":"CEL","expr":"true"}]}`)
		l.Must(theirs.Import(l.Context(), []schemas.Stored{first, second}))
		l.source.CreateTopic("t", 1)
		validation := client.ConfigChange{Name: "confluent.value.schema.validation", Value: new("true")}
		l.Must(client.AlterConfigs(l.Context(), l.source.Kafka, kmsg.ConfigResourceTypeTopic, "t", validation))
		l.createWithRegistry()
		l.awaitCopy("t")
		audit := l.verify(false)
		l.Equal(audit.Loses, "true")
		l.Contains(audit.Findings, "lacks the source's rules in version 1")
		l.Contains(audit.Findings, "registry configs")
		l.Contains(audit.Findings, validation.Name)

		l.deleteForGood(ours, "s", 1)
		l.stop(mirror.Stop)
	})
}

func TestMirrorSchemas_UncopiedIDsAreNotUsedAgain(t *testing.T) {
	t.Parallel()
	runRegistries(t, func(l mirrorLink, theirs, ours *schemas.Client) {
		register := func(c *schemas.Client, subject, text string) int32 {
			v, err := c.Register(l.Context(), subject, schemas.Definition{Text: text}, false)
			l.Must(err)
			return v.ID
		}
		l.Equal(register(theirs, "payments", `"int"`), "1")
		l.source.CreateTopic("t", 1)
		l.create("t")
		l.awaitCopy("t")
		l.Equal(register(ours, "visits", `"long"`), "1000001")
		l.Equal(l.stop(mirror.Stop).Switch.Accepted, "0")

		// The old schemas can still follow, with their IDs.
		l.Must(ours.Import(l.Context(), []schemas.Stored{storedAvro("payments", 1, `"int"`)}))
		l.Equal(register(ours, "clicks", `"string"`), "1000002")
	})
}

func TestMirrorSchemas_AStopWaitsIfUncopiedIDsAreTaken(t *testing.T) {
	t.Parallel()
	for _, sourceHasSchemas := range []bool{true, false} {
		runRegistries(t, func(l mirrorLink, theirs, ours *schemas.Client) {
			if sourceHasSchemas {
				l.Must(theirs.Import(l.Context(), []schemas.Stored{storedAvro("payments", 1, `"int"`)}))
			}
			l.Must(ours.Import(l.Context(), []schemas.Stored{storedAvro("visits", 1, `"long"`)}))
			l.source.CreateTopic("t", 1)
			l.create("t")
			l.awaitCopy("t")
			if !sourceHasSchemas {
				l.stop(mirror.Stop)
				return
			}
			l.stopWaitsFor("IDs such as 1 are taken here")
			l.Equal(l.acceptAndStop().Switch.Accepted, "1")
		})
	}
}
