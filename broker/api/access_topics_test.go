package api

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/fetchsession"
	"sluice/internal/auth/acl"
	"sluice/internal/base/clock"
	"sluice/internal/broker/backend"
	"sluice/internal/broker/security/audit"
	"sluice/internal/broker/security/authz"
	"sluice/internal/broker/security/quota"
	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

func TestCreateTopics_Access(t *testing.T) {
	create, describeConfigs := acl.Create.On(acl.Topic, "new"), acl.DescribeConfigs.On(acl.Topic, "new")
	denied := kerr.TopicAuthorizationFailed.Code
	for name, c := range map[string]struct {
		topic                string
		allowed              []acl.Action
		wantCode, wantConfig int16
		wantPartitions       int32
	}{
		"no rights":             {"new", nil, denied, 0, -1},
		"CREATE on the topic":   {"new", []acl.Action{create}, 0, denied, -1},
		"CREATE on the cluster": {"new", []acl.Action{acl.Create.OnCluster()}, 0, denied, -1},
		"with DESCRIBE_CONFIGS": {"new", []acl.Action{create, describeConfigs}, 0, 0, 1},
		"an existing topic":     {"a", []acl.Action{acl.Create.OnCluster()}, kerr.TopicAlreadyExists.Code, 0, -1},
		"the metadata topic":    {metadata.ClusterMetadataTopic, nil, kerr.InvalidRequest.Code, 0, -1},
	} {
		h := securedHandlers(t, c.allowed...)
		topics := ask[*kmsg.CreateTopicsResponse](serveOn(t, h, "PLAINTEXT")(), createTopics(topicRequest(c.topic, 1, 1))).Topics
		if len(topics) != 1 {
			t.Fatalf("%s: %+v", name, topics)
		}
		got := topics[0]
		if got.ErrorCode != c.wantCode || got.ConfigErrorCode != c.wantConfig || got.NumPartitions != c.wantPartitions {
			t.Errorf("%s: %+v", name, got)
		}
		if c.wantConfig != 0 && len(got.Configs) > 0 {
			t.Errorf("%s: the response reveals the configs", name)
		}
		if _, created := h.Controller.Image().Topic("new"); created != (c.wantCode == 0) {
			t.Errorf("%s: the topic exists: %t", name, created)
		}
	}
}

func TestDeleteTopics_Access(t *testing.T) {
	type entry = kmsg.DeleteTopicsRequestTopic
	idOfA := idOfTopic(securedHandlers(t), "a") // the IDs are seeded
	byName, byID, missing := entry{Topic: new("a")}, entry{TopicID: idOfA}, entry{Topic: new("missing")}
	describe, remove := acl.Describe.On(acl.Topic, "a"), acl.Delete.On(acl.Topic, "a")
	denied, withheld := kerr.TopicAuthorizationFailed, nullable(nil)
	for name, c := range map[string]struct {
		entry    entry
		allowed  []acl.Action
		want     error
		wantName string
	}{
		"DELETE on the cluster":   {byName, []acl.Action{acl.Delete.OnCluster()}, nil, "a"},
		"by name, with DELETE":    {byName, []acl.Action{remove}, nil, "a"},
		"by name, with DESCRIBE":  {byName, []acl.Action{describe}, denied, "a"},
		"by name, without rights": {byName, nil, denied, "a"},
		"by ID, with DELETE":      {byID, []acl.Action{remove}, nil, "a"},
		"by ID, with DESCRIBE":    {byID, []acl.Action{describe}, denied, "a"},
		"by ID, without rights":   {byID, nil, denied, withheld},
		"missing, with DESCRIBE":  {missing, []acl.Action{acl.Describe.On(acl.Topic, "missing")}, kerr.UnknownTopicOrPartition, "missing"},
		"missing, without rights": {missing, nil, denied, "missing"},
		"an unknown ID":           {entry{TopicID: unknownTopicID}, nil, kerr.UnknownTopicID, withheld},
		"both a name and an ID":   {entry{Topic: new("a"), TopicID: idOfA}, nil, kerr.InvalidRequest, "a"},
	} {
		h := securedHandlers(t, c.allowed...)
		request := &kmsg.DeleteTopicsRequest{Version: 6, TimeoutMillis: 10_000, Topics: []entry{c.entry}}
		topics := ask[*kmsg.DeleteTopicsResponse](serveOn(t, h, "PLAINTEXT")(), request).Topics
		if len(topics) != 1 || !errors.Is(kerr.ErrorForCode(topics[0].ErrorCode), c.want) || nullable(topics[0].Topic) != c.wantName {
			t.Errorf("%s: %+v", name, topics)
		}
		if _, kept := h.Controller.Image().Topic("a"); kept != (c.want != nil) {
			t.Errorf("%s: the topic exists: %t", name, kept)
		}
	}
}

func TestTopicCreatorFor_NamesTheClientIfTheControllerNeedsIt(t *testing.T) {
	for name, c := range map[string]struct {
		deps   Deps
		origin origin
		want   kmsg.Key
	}{
		"an open cluster":  {Deps{}, originNetwork, kmsg.CreateTopics},
		"an authorizer":    {Deps{Authorizer: allowing()}, originNetwork, kmsg.Envelope},
		"an audit log":     {Deps{Audit: new(audit.Log)}, originNetwork, kmsg.Envelope},
		"a mutation quota": {Deps{Quotas: mutationQuotas(t)}, originNetwork, kmsg.Envelope},
		"the node itself":  {Deps{Authorizer: allowing()}, originInternal, kmsg.CreateTopics},
	} {
		var sent kmsg.Key
		h := &Handlers{Deps: c.deps}
		h.Channel = backend.ChannelFunc(func(_ context.Context, request kmsg.Request) (kmsg.Response, error) {
			sent = kmsg.Key(request.Key())
			return request.ResponseKind(), errors.ErrUnsupported
		})
		client := anonymousClient(h)
		client.origin = c.origin
		_, err := h.topicCreatorFor(client).Channel.Request(t.Context(), createTopics())
		if !errors.Is(err, errors.ErrUnsupported) || sent != c.want {
			t.Errorf("%s: sent %s, %v", name, sent.Name(), err)
		}
	}
}

// mutationQuotas returns quotas that limit how fast every client creates partitions.
func mutationQuotas(t *testing.T) *quota.Enforcer {
	t.Helper()
	machine := metadata.NewMachine(metadata.Settings{})
	limit := &logrecord.ClientQuotaRecord{Entity: []logrecord.QuotaEntity{{EntityType: "user"}}, QuotaKey: "controller_mutation_rate", Value: 10}
	if err := machine.Replay(0, limit); err != nil {
		t.Fatal(err)
	}
	machine.Publish(1)
	quotas, err := quota.New(adminHandlers(t, nil).Config().Quotas(), clock.System())
	if err != nil {
		t.Fatal(err)
	}
	quotas.Apply(machine.Image().ClientQuotas())
	return quotas
}

// anonymousFetch returns a fetch by a consumer, or by a follower if replicaID is not negative.
func anonymousFetch(h *Handlers, version int16, replicaID int32) *fetchCall {
	c := anonymousClient(h)
	c.Version = version
	return &fetchCall{context: c, request: &kmsg.FetchRequest{Version: version, ReplicaID: replicaID}, image: h.Controller.Image()}
}

func partOfTopic(name string, id uuid.UUID) *fetchPart {
	return &fetchPart{partition: &fetchsession.Partition{Topic: name, Key: fetchsession.Key{TopicID: id}}}
}

func TestFetch_Access(t *testing.T) {
	h := securedHandlers(t)
	read, replicate := acl.Read.On(acl.Topic, "a"), acl.ClusterAction.OnCluster()
	const consumer = -1
	for name, c := range map[string]struct {
		version   int16
		replicaID int32
		part      *fetchPart
		allowed   acl.Action
		want      bool
	}{
		"a consumer with READ":           {12, consumer, partOfTopic("a", noID), read, true},
		"a consumer of another topic":    {12, consumer, partOfTopic("b", noID), read, false},
		"a consumer with CLUSTER_ACTION": {12, consumer, partOfTopic("a", noID), replicate, false},
		"a follower with CLUSTER_ACTION": {12, 0, partOfTopic("a", noID), replicate, true},
		"a follower with READ":           {12, 0, partOfTopic("a", noID), read, false},
		"an empty name":                  {12, consumer, partOfTopic("", noID), read, false},
		"by ID":                          {13, consumer, partOfTopic("", idOfTopic(h, "a")), read, true},
		"by the ID of another topic":     {13, consumer, partOfTopic("", idOfTopic(h, "b")), read, false},
		"an unknown ID, reported later":  {13, consumer, partOfTopic("", unknownTopicID), read, true},
		"a session's outdated ID":        {13, consumer, partOfTopic("b", unknownTopicID), read, false},
	} {
		h.Authorizer = allowing(c.allowed)
		got := anonymousFetch(h, c.version, c.replicaID).authorized(c.part)
		if denied := c.part.code == kerr.TopicAuthorizationFailed.Code; got != c.want || denied == c.want {
			t.Errorf("%s: allowed %t, with error %d", name, got, c.part.code)
		}
	}
}

func TestFetch_DecidesOnceForEachTopicAndImage(t *testing.T) {
	h := securedHandlers(t)
	decisions := 0
	h.Authorizer = authz.New(acl.Policy{}, nil)
	h.Authorizer.Load(func() *acl.Index {
		decisions++
		return new(acl.Index)
	})
	f := anonymousFetch(h, 12, -1)
	wantDecisions := func(topic string, want int) {
		t.Helper()
		if f.authorized(partOfTopic(topic, noID)) || decisions != want {
			t.Fatalf("topic %s is allowed, or took decision %d instead of %d", topic, decisions, want)
		}
	}
	wantDecisions("a", 1)
	wantDecisions("a", 1)
	wantDecisions("b", 2)
	createInternally(t, h, topicRequest("c", 1, 1))
	f.image = h.Controller.Image() // which may have other ACLs
	wantDecisions("b", 3)
}
