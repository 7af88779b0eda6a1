package security

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/client"
	"sluice/cmd/sluice/internal/cli/connect"
)

// ACLFailure is connect.Failure with advice for the ways in which a cluster refuses ACL requests.
func ACLFailure(c *connect.Client, err error) error {
	failed, ok := errors.AsType[*client.Error](err)
	if !ok {
		return c.Explain(err)
	}
	message := failed.Message
	switch {
	case errors.Is(err, kerr.SecurityDisabled):
		message = "the cluster has no authorizer; set authorizer.class.name on every node"
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		message = "listing ACLs needs DESCRIBE on the cluster, and changing them needs ALTER"
	}
	return c.Refused(failed.Attempt, failed.Err, message)
}
