package node

// The reports for which a node reads its disks or opens connections.

import (
	"context"
	"encoding/json"
	"time"

	"go.uber.org/zap"

	"sluice/broker/node/datadir"
	"sluice/broker/node/inspect"
	"sluice/protocol/ext/report"
	"sluice/replication/transport"
)

func (n *Node) reportSelf() *report.Node {
	image := n.controller.Image()
	self := n.lastReport.since(image.Offset(), n.inspectSelf)
	self.Producers = n.producerReport()
	self.SkippedConfigs = n.lastSkipped.since(image.Offset(), func() *report.SkippedConfigs { return inspect.SkippedConfigs(n.static, image) })
	self.Backup = n.lastBackup.since(image.Offset(), n.reportBackup)
	self.NowMs, self.BrokenLinks = n.clock.NowMs(), n.brokenLinks()
	return &self
}

func (n *Node) reportBackup() *report.Backup {
	for _, a := range n.addons {
		if a.Backup != nil && n.role != nil {
			return a.Backup()
		}
	}
	return nil
}

// serveHealth needs only the metadata log to be open. It leaves out the backups, which each broker
// reports itself.
func (n *Node) serveHealth(context.Context, []byte) ([]byte, error) {
	self := n.lastReport.since(n.controller.Image().Offset(), n.inspectSelf)
	self.NowMs, self.BrokenLinks = n.clock.NowMs(), n.brokenLinks()
	return json.Marshal(self)
}

func (n *Node) inspectSelf() report.Node {
	now := time.Now()
	self := report.Node{
		ID: n.ID(), ClusterID: n.clusterID, Controller: n.static.IsController, Active: n.controller.Active(), Dev: n.options.Dev,
		Certificates: n.tls.Certificates(now),
	}
	for _, v := range n.controller.Voters() {
		self.Voters = append(self.Voters, report.NewVoter(v.ID, v.DirectoryID))
	}
	for _, cause := range n.tls.ReloadErrors() {
		self.Renewals = append(self.Renewals, inspect.Shorten(cause))
	}
	self.IdleGroupDenials = n.idleGroupDenials()
	n.reportDisks(&self)
	if n.diskBlocked() { // the checks read files, so the report would wait for the disk that it is about
		return self
	}
	for _, err := range []error{n.tls.CheckRestart(n.static, now), datadir.CheckRestart(n.fs, n.static, n.options.Ephemeral)} {
		if err != nil {
			self.StartErrors = append(self.StartErrors, inspect.Shorten(err.Error()))
		}
	}
	return self
}

func (n *Node) reportContacts() []report.Contact {
	return n.lastContacts.get(func() []report.Contact {
		contacts := inspect.Contacts{
			Static: n.static, Image: n.controller.Image(), Voters: n.controller.Voters(), Prove: n.prove, NowMs: n.clock.NowMs,
			Transport: func(listener string) transport.Options {
				o := n.transportOptions(n.peerClientID("contact"), listener)
				o.Log = zap.NewNop() // the findings have the errors
				o.Connecting = nil
				return o
			},
		}
		return report.FitContacts(contacts.Try(context.Background()))
	})
}

func (n *Node) reportStrays() report.Strays {
	return n.lastStrays.since(n.controller.Image().Offset(), func() report.Strays { return inspect.Strays(n.fs, n.replicas.Directories()) })
}
