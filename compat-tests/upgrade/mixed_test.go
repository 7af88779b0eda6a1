package upgrade

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

// The active controller runs the release. If that lacks mirrors, it accepts their configs like any others.
func TestHalfUpgradedCluster(t *testing.T) {
	t.Parallel()
	for _, r := range slices.DeleteFunc(releases(t), release.lacksServices) {
		t.Run(r.revision, func(t *testing.T) {
			nodes := threeNodes(false)(t, r)
			nodes.Launch()
			nodes.WaitReady()
			upgraded := nodes.Nodes[0]
			upgraded.Binary = sluicetest.Binary(t)
			upgraded.Restart()
			c := connect(t, nodes)
			c.createTopic("later", 1) // A broker that knows it has seen node 1 return.
			if !r.isTooOldAPeer() {
				mirrors(c)()
				return
			}
			sluicetest.Eventually(t, time.Minute, func(context.Context) error {
				if !strings.Contains(upgraded.Output(), "a rolling upgrade must start from") {
					return errors.New("the log does not say that the other brokers are too old")
				}
				return nil
			})
		})
	}
}
