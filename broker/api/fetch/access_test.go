package fetch

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/brokertest/apitest"
	"sluice/broker/brokertest/pipelinetest"
	"sluice/broker/fetchsession"
	"sluice/broker/security/authz"
	"sluice/internal/auth/acl"
	"sluice/protocol/uuid"
)

func newNode(t *testing.T) (*pipeline.Pipeline, *apitest.ClusterOfOne) {
	cluster := apitest.NewClusterOfOne(t, nil)
	return pipeline.NewPipeline(pipeline.Node{NowMs: func() int64 { return 1 }, Config: cluster.Config, Controller: cluster}), cluster
}

// anonymousFetch returns a fetch by a consumer, or by a follower if replicaID is not negative.
func anonymousFetch(t *testing.T, h *pipeline.Pipeline, version int16, replicaID int32) *fetchCall {
	c := pipelinetest.CapturedContext(t, h)
	c.Version = version
	return &fetchCall{context: c, request: &kmsg.FetchRequest{Version: version, ReplicaID: replicaID}, image: h.Controller.Image()}
}

func partOfTopic(name string, id uuid.UUID) *fetchPart {
	return &fetchPart{partition: &fetchsession.Partition{Topic: name, Key: fetchsession.Key{TopicID: id}}}
}

func TestFetch_Access(t *testing.T) {
	h, cluster := newNode(t)
	ids, unknownTopicID := cluster.Create(t, "a", "b"), uuid.UUID{0xff}
	read, replicate := acl.Read.On(acl.Topic, "a"), acl.ClusterAction.OnCluster()
	for name, c := range map[string]struct {
		version   int16
		replicaID int32
		part      *fetchPart
		allowed   acl.Action
		want      bool
	}{
		"a consumer with READ":           {12, ConsumerID, partOfTopic("a", uuid.Zero), read, true},
		"a consumer of another topic":    {12, ConsumerID, partOfTopic("b", uuid.Zero), read, false},
		"a consumer with CLUSTER_ACTION": {12, ConsumerID, partOfTopic("a", uuid.Zero), replicate, false},
		"a follower with CLUSTER_ACTION": {12, 0, partOfTopic("a", uuid.Zero), replicate, true},
		"a follower with READ":           {12, 0, partOfTopic("a", uuid.Zero), read, false},
		"an empty name":                  {12, ConsumerID, partOfTopic("", uuid.Zero), read, false},
		"by ID":                          {13, ConsumerID, partOfTopic("", ids[0]), read, true},
		"by the ID of another topic":     {13, ConsumerID, partOfTopic("", ids[1]), read, false},
		"an unknown ID, reported later":  {13, ConsumerID, partOfTopic("", unknownTopicID), read, true},
		"a session's outdated ID":        {13, ConsumerID, partOfTopic("b", unknownTopicID), read, false},
	} {
		h.Authorizer = apitest.Allowing(c.allowed)
		got := anonymousFetch(t, h, c.version, c.replicaID).authorized(c.part)
		if denied := c.part.code == kerr.TopicAuthorizationFailed.Code; got != c.want || denied == c.want {
			t.Errorf("%s: allowed %t, with error %d", name, got, c.part.code)
		}
	}
}

func TestFetch_DecidesOnceForEachTopicAndImage(t *testing.T) {
	h, cluster := newNode(t)
	decisions := 0
	h.Authorizer = authz.New(acl.Policy{}, nil)
	h.Authorizer.Load(func() *acl.Index {
		decisions++
		return new(acl.Index)
	})
	f := anonymousFetch(t, h, 12, -1)
	wantDecisions := func(topic string, want int) {
		t.Helper()
		if f.authorized(partOfTopic(topic, uuid.Zero)) || decisions != want {
			t.Fatalf("topic %s is allowed, or took decision %d instead of %d", topic, decisions, want)
		}
	}
	wantDecisions("a", 1)
	wantDecisions("a", 1)
	wantDecisions("b", 2)
	cluster.Create(t, "c")
	f.image = h.Controller.Image() // which may have other ACLs
	wantDecisions("b", 3)
}
