package node

// What a node reports for the checks of package health.

import (
	"context"
	"encoding/json"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/singleflight"

	"sluice/broker/config"
	"sluice/internal/addon/doctor/findings"
	"sluice/internal/addon/doctor/health"
	"sluice/internal/base/clock"
	"sluice/internal/broker/node/datadir"
	"sluice/internal/broker/node/inspect"
	"sluice/replication/transport"
)

// reuseFor limits how often clients can make a node read its key stores or open connections.
const reuseFor = 500 * time.Millisecond

// recent is a costly result that callers share for reuseFor.
type recent[T any] struct {
	computing singleflight.Group
	// Only the function that computing runs uses these.
	value T
	at    time.Time // when value was finished; zero before the first
}

func (r *recent[T]) get(compute func() T) T {
	value, _, _ := r.computing.Do("", func() (any, error) {
		if r.at.IsZero() || time.Since(r.at) >= reuseFor {
			r.value = compute()
			r.at = time.Now()
		}
		return r.value, nil
	})
	return value.(T)
}

// Report returns the value of config.NodeReportKey.
func (n *Node) Report() string {
	report := n.lastReport.get(n.inspectSelf)
	report.Producers = n.producerReport()
	report.SkippedConfigs = n.lastSkipped.get(func() *health.SkippedConfigs { return inspect.SkippedConfigs(n.static, n.controller.Image()) })
	report.Backup = n.lastBackup.get(func() *health.Backup {
		return inspect.Backup(n.Tiered(), n.settings.Broker(), n.settings.Topic, n.controller.Image())
	})
	report.NowMs = n.clock.NowMs()
	text, _ := json.Marshal(report) // it has only strings and numbers
	return string(text)
}

// serveHealth needs only the metadata log to be open. It leaves out the backups, which each broker
// reports itself.
func (n *Node) serveHealth([]byte) ([]byte, error) {
	report := n.lastReport.get(n.inspectSelf)
	report.NowMs = n.clock.NowMs()
	return json.Marshal(report)
}

func (n *Node) inspectSelf() health.Node {
	now := time.Now()
	report := health.Node{
		ID: n.ID(), ClusterID: n.clusterID, Controller: n.static.IsController, Active: n.controller.Active(), Dev: n.options.Dev,
		Certificates: n.tls.Certificates(now),
	}
	for _, v := range n.controller.Voters() {
		report.Voters = append(report.Voters, health.NewVoter(v.ID, v.DirectoryID))
	}
	for _, cause := range n.tls.ReloadErrors() {
		report.Renewals = append(report.Renewals, inspect.Shorten(cause))
	}
	for _, err := range []error{n.tls.CheckRestart(n.static, now), datadir.CheckRestart(n.fs, n.static, n.options.Ephemeral)} {
		if err != nil {
			report.StartErrors = append(report.StartErrors, inspect.Shorten(err.Error()))
		}
	}
	return report
}

// Contacts returns the value of config.NodeContactsKey.
func (n *Node) Contacts() string {
	return n.lastContacts.get(func() string {
		contacts := inspect.Contacts{
			Static: n.static, Image: n.controller.Image(), Voters: n.controller.Voters(), Prove: n.prove, NowMs: n.clock.NowMs,
			Transport: func(listener string) transport.Options {
				o := n.transportOptions(n.peerClientID("contact"), listener)
				o.Log = zap.NewNop() // the findings have the errors
				return o
			},
		}
		return health.EncodeContacts(contacts.Try(context.Background()))
	})
}

// Refusals returns the value of config.RefusalsKey, or "" on a node that is no broker.
func (n *Node) Refusals() string {
	if n.role == nil {
		return ""
	}
	return n.refusals.Report()
}

// ReadSelf returns what a client would read about this node's next start.
func (n *Node) ReadSelf() health.Broker {
	return health.Broker{ID: n.ID(), Configs: map[string]string{config.NodeContactsKey: n.Contacts(), config.NodeReportKey: n.Report()}}
}

func (n *Node) newFindings() *findings.Evaluator {
	return &findings.Evaluator{Image: n.controller.Image, Controller: n.channel, Brokers: n.newBrokers("findings"), Clock: clock.System()}
}
