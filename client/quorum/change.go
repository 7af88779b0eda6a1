package quorum

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
)

// Voter is a controller that joins or leaves the voters. Only Add uses its address.
type Voter struct {
	ID        int32
	Directory [16]byte
	Host      string
	Port      uint16
}

// Add makes an observer of q a voter. A refusal is a *client.Error; other errors are those of the requestor.
func (q Quorum) Add(ctx context.Context, via kmsg.Requestor, v Voter, timeout time.Duration) error {
	request := kmsg.NewPtrAddRaftVoterRequest()
	request.VoterID = v.ID
	request.VoterDirectoryID = v.Directory
	request.TimeoutMillis = int32(timeout.Milliseconds())
	request.Listeners = []kmsg.AddRaftVoterRequestListener{{Name: q.listenerName(), Host: v.Host, Port: v.Port}}
	response, err := request.RequestWith(ctx, via)
	if err != nil {
		return err
	}
	return client.Refused(fmt.Sprintf("add controller %d", v.ID), response.ErrorCode, response.ErrorMessage)
}

// listenerName returns the name of the listener that the voters use, which a new voter must also have.
func (q Quorum) listenerName() string {
	for _, n := range q.Nodes {
		if n.NodeID == q.LeaderID && len(n.Listeners) > 0 {
			return n.Listeners[0].Name
		}
	}
	return "CONTROLLER"
}

// Remove takes a voter out of the quorum. The errors are like those of Add.
func Remove(ctx context.Context, via kmsg.Requestor, v Voter) error {
	response, err := (&kmsg.RemoveRaftVoterRequest{VoterID: v.ID, VoterDirectoryID: v.Directory}).RequestWith(ctx, via)
	if err != nil {
		return err
	}
	return client.Refused(fmt.Sprintf("remove controller %d", v.ID), response.ErrorCode, response.ErrorMessage)
}
