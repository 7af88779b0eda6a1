package node

import (
	"context"
	cryptorand "crypto/rand"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/internal/addon/mirror/mirroring"
	"sluice/internal/addon/registry/schemas"
	"sluice/internal/base/clock"
	"sluice/internal/contract/mirror"
)

// newMirrors follows openPartitions and openState.
func (n *Node) newMirrors() *mirroring.Mirrors {
	return mirroring.New(mirroring.Options{
		Self: n.nodeID(), Image: n.appliedImage, CatchUp: n.catchUp, Replicas: n.replicas, State: n.state,
		Controller: n.channel.Request, Brokers: n.newBrokers("mirror"),
		Clients: func(ctx context.Context) (*kgo.Client, *schemas.Client, error) {
			return n.serviceClients(ctx, mirroring.ClientID)
		},
		Dial: n.options.Dial, Environ: n.options.Environ, LoginDir: n.static.MirrorLoginDir, Random: cryptorand.Reader,
		Clock: clock.System(), NowMs: n.clock.NowMs, Log: n.log.Named("mirror"), AllowIfNoACL: n.static.ACLPolicy().AllowIfNoACL,
	})
}

// serveMirror runs a step of a mirror's supervisor for any node.
func (n *Node) serveMirror(ctx context.Context, payload []byte) error {
	return mirroring.Serve(ctx, clusterController{n.controller}, n.openReplicas(), payload)
}

func (n *Node) mirrorReports() []mirror.Report {
	if n.openReplicas() == nil {
		return []mirror.Report{}
	}
	return n.mirrors.Reports()
}

// MirrorReports returns the value of mirror.ReportKey.
func (n *Node) MirrorReports() string {
	text, _ := json.Marshal(n.mirrorReports()) // it has only strings and numbers
	return string(text)
}

// MirrorAudit returns the response to the key of a mirror.AuditRequest.
func (n *Node) MirrorAudit(key string) string {
	var response mirror.AuditResponse
	if request, valid := mirror.ParseAuditKey(key); valid && n.openReplicas() != nil {
		response = n.mirrors.Supervisor.Audit(request)
	}
	text, _ := json.Marshal(response) // it has only strings and numbers
	return string(text)
}
