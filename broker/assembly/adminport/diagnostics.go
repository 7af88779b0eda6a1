package adminport

import (
	"sluice/broker/config"
	"sluice/broker/web/diagnostics"
	"sluice/replication/metadata"
)

// diagnostics reads this port's own node, also while it is fenced or has no quorum.
func (p *Port) diagnostics() diagnostics.Handler {
	return diagnostics.Handler{
		Config: func() *config.Broker { return p.slot.Node().Settings() },
		Image: func() *metadata.Image {
			if n := p.slot.Node(); n.Started() {
				return n.Image()
			}
			return nil
		},
	}
}
