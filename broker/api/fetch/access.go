package fetch

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/internal/auth/acl"
	"sluice/replication/metadata"
)

// fetchAccess remembers a fetch's last decision, because a topic's partitions are usually adjacent.
type fetchAccess struct {
	image   *metadata.Image
	topic   string
	allowed bool
}

// authorized checks one partition of a fetch, and sets its error if it is denied. Sessions do not
// cache the decision: ACLs change, and any client can name a session's ID.
func (f *fetchCall) authorized(part *fetchPart) bool {
	if f.context.Unrestricted() {
		return true
	}
	action := acl.ClusterAction.OnCluster()
	if replicaID(f.request) < 0 {
		action = acl.Read.On(acl.Topic, part.partition.Topic)
		if action.Name == "" && f.context.Version >= 13 {
			t, exists := f.image.TopicByID(part.partition.Key.TopicID)
			if !exists {
				return true // find reports UNKNOWN_TOPIC_ID, from the same image
			}
			action.Name = t.Name
		}
	}
	if f.access.image != f.image || f.access.topic != action.Name {
		f.access = fetchAccess{f.image, action.Name, f.context.Authorize(action.Operation, action.Type, action.Name)}
	}
	if !f.access.allowed {
		part.code, part.listsAborted = kerr.TopicAuthorizationFailed.Code, true
	}
	return f.access.allowed
}

// withhold ends a throttled fetch with an empty response. The session does not record what was
// read, so the next fetch returns it, and a full fetch creates no session.
func (f *fetchCall) withhold() pipeline.Reply {
	response := &kmsg.FetchResponse{SessionID: f.session.SessionID()}
	f.parts.free()
	f.session.Leave()
	return pipeline.Respond(response)
}
