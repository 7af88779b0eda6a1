package adminport

import (
	"sluice/addon/console"
	"sluice/addon/console/call"
)

func (p *Port) newConsole() call.Console {
	o := p.slot.Options()
	return call.Console{
		Level: console.LevelOf(o.Static.ConsoleAccess, o.Dev), Version: o.Version,
		Node: p.consoleNode, Registry: p.consoleRegistry, Controls: p.controls.Enabled() == nil, Tour: p.options.Demo != nil,
	}
}

func (p *Port) consoleNode() (call.Node, error) {
	best, err := p.slot.FreshestNode()
	if err != nil {
		return call.Node{}, err
	}
	node := call.Node{ID: best.ID(), Image: best.Image(), Brokers: best.LocalClients(), Restore: best.Restore, ClockOffsetMs: p.controls.Clock().OffsetMs}
	if tiered := best.Bucket.Tiered(); tiered != nil {
		node.Store = tiered.Store()
	}
	return node, nil
}
