package tests

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/broker"
	"sluice/protocol/ext/owntopic"
)

// changeConfigs returns the error and the message for an incremental or a replacing change.
func (l *tierLab) changeConfigs(topic, text string, replace bool) (string, error) {
	l.Helper()
	var changes []kadm.AlterConfig
	for key, value := range settings(text) {
		changes = append(changes, kadm.AlterConfig{Name: key, Value: value})
	}
	alter := l.adm.AlterTopicConfigs
	if replace {
		alter = l.adm.AlterTopicConfigsState
	}
	results, err := alter(l.Ctx, changes, topic)
	l.Must(err)
	return results[0].ErrMessage, results[0].Err
}

func (l *tierLab) purge(topic string) error {
	l.Helper()
	var ends kadm.Offsets
	ends.AddOffset(topic, 0, -1, -1)
	results, err := l.adm.DeleteRecords(l.Ctx, ends)
	l.Must(err)
	return results.Error()
}

func TestOwnTopics_RefuseDestructiveRequests(t *testing.T) {
	inTierLab(t, 1, nil, "", func(l *tierLab) {
		l.write(5)
		l.awaitOffloaded()
		for _, name := range owntopic.Names() {
			refused := func(what, message string, err error) {
				l.Helper()
				if !errors.Is(err, kerr.PolicyViolation) || !strings.Contains(message, owntopic.Find(name).Holds) {
					l.Errorf("%s %s: %v, %q", what, name, err, message)
				}
			}
			if name != owntopic.Catalog {
				created, err := l.adm.CreateTopic(l.Ctx, 1, 1, settings("cleanup.policy=compact,delete"), name)
				refused("create", created.ErrMessage, err)
				policy := map[bool]string{true: "cleanup.policy=delete", false: "cleanup.policy=compact"}[name == owntopic.ShareState]
				_, err = l.adm.CreateTopic(l.Ctx, 1, 1, settings(policy), name)
				l.Must(err)
			}
			deleted, err := l.adm.DeleteTopic(l.Ctx, name)
			refused("delete", deleted.ErrMessage, err)
			grown, err := l.adm.UpdatePartitions(l.Ctx, 9, name)
			l.Must(err)
			refused("grow", grown[name].ErrMessage, grown[name].Err)
			for _, unsafe := range []string{"cleanup.policy=compact,delete", "remote.storage.enable=true"} {
				message, err := l.changeConfigs(name, unsafe, false)
				refused("set "+unsafe+" on", message, err)
			}
			message, err := l.changeConfigs(name, "segment.ms=60000", true)
			refused("replace the configs of", message, err)
			_, err = l.changeConfigs(name, "segment.ms=60000", false)
			l.Must(err)

			purged, written := error(kerr.PolicyViolation), error(kerr.InvalidTopicException)
			if owntopic.IsCoordinated(name) {
				purged = kerr.InvalidTopicException
			}
			if name == owntopic.Schemas {
				written = nil
			}
			if err := l.purge(name); !errors.Is(err, purged) {
				l.Errorf("purge %s: %v", name, err)
			}
			if err := l.Connect().ProduceSync(l.Ctx, &kgo.Record{Topic: name, Key: []byte("k")}).FirstErr(); !errors.Is(err, written) {
				l.Errorf("produce to %s: %v", name, err)
			}
		}
		kafka := l.Connect(kgo.ClientID("__remote_log_metadata_client_1_producer"))
		l.Must(kafka.ProduceSync(l.Ctx, &kgo.Record{Topic: owntopic.Catalog}).FirstErr())
		l.wantValues(0)

		for _, name := range owntopic.Names() {
			_, err := l.changeConfigs(name, owntopic.ProtectionKey+"=false", false)
			l.Must(err)
			_, err = l.adm.DeleteTopic(l.Ctx, name)
			l.Must(err)
		}
	})
}

func TestOwnTopics_IgnoreStoredAndInheritedRetention(t *testing.T) {
	adjust := func(c *broker.Config) {
		onDisk(t)(c)
		c.Overrides["log.retention.ms"], c.Overrides["log.retention.bytes"] = "1000", "1"
	}
	inTierLab(t, 1, adjust, "retention.ms=-1 retention.bytes=-1", func(l *tierLab) {
		l.Eventually("the catalog's topic", func() bool {
			topics, err := l.adm.ListTopicsWithInternal(l.Ctx, owntopic.Catalog)
			return err == nil && topics.Has(owntopic.Catalog)
		})
		// These steps leave the configs that release 0.3 accepted. Nothing expires between them.
		for _, step := range []string{
			owntopic.ProtectionKey + "=false retention.ms=1000 remote.storage.enable=true local.retention.ms=1",
			owntopic.ProtectionKey + "=true",
		} {
			_, err := l.changeConfigs(owntopic.Catalog, step, false)
			l.Must(err)
		}
		_, err := l.adm.CreateTopic(l.Ctx, 1, 1, nil, owntopic.Schemas)
		l.Must(err)
		l.Must(l.cl.ProduceSync(l.Ctx, &kgo.Record{Topic: owntopic.Schemas, Value: []byte("kept")}).FirstErr())
		l.write(30)
		l.awaitOffloaded()
		l.idle()
		l.Must(errors.Join(l.Controls.StopNode(l.Ctx, 1), l.Nodes[0].Controls().StartNode(l.Ctx, 1)))
		l.wantValues(0)
		l.Want("the schemas", l.Values(owntopic.Schemas), "[kept]")

		described, err := l.adm.DescribeTopicConfigs(l.Ctx, owntopic.Schemas)
		l.Must(err)
		shown := map[string]string{}
		for _, c := range described[0].Configs {
			shown[c.Key] = c.MaybeValue()
		}
		l.Want("the retention shown", []string{shown["retention.ms"], shown["retention.bytes"]}, "[-1 -1]")
	})
}
