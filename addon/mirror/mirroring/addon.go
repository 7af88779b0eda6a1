package mirroring

import (
	"context"
	cryptorand "crypto/rand"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/bucket"
	"sluice/addon/mirror/status"
	"sluice/addon/registry"
	"sluice/addon/registry/schemas"
	"sluice/broker/addon"
	"sluice/broker/metrics"
	"sluice/broker/peer/noderpc"
	"sluice/broker/service"
	"sluice/internal/clock"
	"sluice/protocol/ext/report"
	"sluice/replication/metadata"
)

// Definition is the add-on for mirrors.
var Definition = addon.Definition{Name: "mirror", Needs: []string{"bucket", "registry"}, Parts: partsOf}

func partsOf(node addon.Node) addon.Parts {
	n := &onNode{node: node, host: node.Host()}
	return addon.Parts{
		Offer:    registry.Mirror(RegistryMirror),
		Open:     n.open,
		Apply:    func(*metadata.Delta) { n.mirrors.Apply() },
		Services: n.services,
		Reports:  report.Table{status.OfMirrors.From(n.reports), n.audit},
		Calls:    noderpc.Table{noderpc.Mirror: noderpc.Step(n.serve)},
		Metrics:  func(s *metrics.State) { s.Mirrors = n.mirrors.Metrics },
	}
}

// onNode is the add-on in one run of a node.
type onNode struct {
	host    addon.Host
	node    addon.Node
	mirrors *Mirrors // set by open; nil on a node that is no broker
}

func (n *onNode) open(b *addon.Broker) error {
	env := n.host.Environment()
	n.mirrors = New(Options{
		Self: env.ID, Image: b.AppliedImage, CatchUp: b.CatchUp, Replicas: b.Replicas, State: b.State,
		Controller: b.Channel.Request, Brokers: b.Connect("mirror"), Clients: n.clients, Retire: addon.Find[*bucket.Addon](n.node).Retire,
		AwaitBrokers: b.AwaitBrokers, Dial: env.Dial, Environ: env.Environ, LoginDir: env.Static.MirrorLoginDir,
		AllowIfNoACL: env.Static.ACLPolicy().AllowIfNoACL, Random: cryptorand.Reader, Clock: clock.System(),
		NowMs: env.Clock.NowMs, Log: env.Log.Named("mirror"),
	})
	return nil
}

func (n *onNode) clients(ctx context.Context) (*kgo.Client, *schemas.Client, error) {
	return registry.ServiceClients(ctx, n.node, ClientID)
}

func (n *onNode) services() []service.Service {
	copier, supervisor := n.mirrors.Copier, n.mirrors.Supervisor
	return []service.Service{
		{Name: "mirror-copier", If: Needed, Clock: clock.System(), Step: copier.Step, End: copier.End, Failures: copier.Failures},
		{
			Name: "mirror-supervisor", Where: service.OneBroker, If: Needed, Clock: clock.System(),
			Step: supervisor.Step, End: supervisor.End, Failures: supervisor.Failures,
		},
	}
}

func (n *onNode) serve(ctx context.Context, c call) error {
	return c.serve(ctx, n.host.Controller(), n.host.Replicas())
}

func (n *onNode) reports() []status.Report { return n.mirrors.Reports() }

// audit is the row of status.OfAudit, whose request is a name with arguments.
func (n *onNode) audit(wanted []string) map[string]string {
	if slices.Contains(wanted, status.OfMirrors.Name()) { // the pieces of the two would mix
		return nil
	}
	for _, name := range wanted {
		if request, valid := status.ParseAuditKey(name); valid {
			return status.OfAudit.Configs(n.mirrors.Supervisor.Audit(request))
		}
	}
	return nil
}
