package lifecycle

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
	"sluice/replication/metadata"
)

// reports is a peer that has these configs.
type reports map[string]string

func (r reports) Request(context.Context, metadata.BrokerID, kmsg.Request) (kmsg.Response, error) {
	var resource kmsg.DescribeConfigsResponseResource
	for name, value := range r {
		resource.Configs = append(resource.Configs, kmsg.DescribeConfigsResponseResourceConfig{Name: name, Value: &value})
	}
	return &kmsg.DescribeConfigsResponse{Resources: []kmsg.DescribeConfigsResponseResource{resource}}, nil
}

func TestPeerReleases(t *testing.T) {
	m := metadata.NewMachine(metadata.Settings{})
	tooOld := func(r reports) bool { return isTooOld(PeerReleases{Image: m.Image, Peers: r}.ask(t.Context(), 2)) }
	for want, versions := range map[bool]string{true: "0.8.0-dev+1d22ac96 v0.4.1", false: "0.9.0 v0.10.0 1.0.0 dev v0.0.0-20270105"} {
		for version := range strings.FieldsSeq(versions) {
			if tooOld(reports{"sluice.instance.id": "a", "sluice.version": version}) != want {
				t.Errorf("%s: want too old to be %t", version, want)
			}
		}
	}
	if tooOld(reports{"sluice.instance.id": "a"}) {
		t.Error("a node without a version is too old")
	}
	if err := m.Replay(0, &logrecord.RegisterBrokerRecord{BrokerID: 2}); err != nil {
		t.Fatal(err)
	}
	m.Publish(1)
	if !tooOld(reports{"sluice.instance.id": "a"}) {
		t.Error("release 0.3 passes")
	}
	if tooOld(reports{}) {
		t.Error("Apache Kafka is too old")
	}
}
