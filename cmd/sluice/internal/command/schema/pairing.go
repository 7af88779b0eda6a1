package schema

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/registry/schemas"
	"sluice/cmd/sluice/internal/cli/connect"
)

// ErrOtherCluster is the error of a request to the default registry, if that belongs to another cluster
// than the brokers that the user has named. Its IDs would mean other schemas there.
var ErrOtherCluster = errors.New("the registry at " + defaultURL + " belongs to another cluster: name this cluster's with --schema-registry URL")

// CheckPairing returns a hook that runs authorize, and compares the clusters before the first request.
// If either side does not say which it is, they pass.
func CheckPairing(probe *schemas.Client, cluster *connect.Flags, authorize func(*http.Request) error) func(*http.Request) error {
	var once sync.Once
	var mismatch error
	return func(r *http.Request) error {
		once.Do(func() {
			if theirs, _ := probe.ClusterID(r.Context()); theirs != "" && theirs != cmp.Or(clusterID(r.Context(), cluster), theirs) {
				mismatch = ErrOtherCluster
			}
		})
		return cmp.Or(mismatch, authorize(r))
	}
}

// clusterID returns "" if no broker responds. The command's own connection then reports that.
func clusterID(ctx context.Context, cluster *connect.Flags) string {
	c, err := cluster.Open(ctx)
	if err != nil {
		return ""
	}
	defer c.Close()
	response, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, c.Client)
	if err != nil || response.ClusterID == nil {
		return ""
	}
	return *response.ClusterID
}
