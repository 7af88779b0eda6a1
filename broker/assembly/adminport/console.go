package adminport

import (
	"sluice/addon/console"
)

func (p *Port) newConsole() console.Console {
	o := p.slot.Options()
	return console.Console{
		Level: console.LevelOf(o.Static.ConsoleAccess, o.Dev), Version: o.Version,
		Node: p.consoleNode, Registry: p.consoleRegistry, Controls: p.controls.Enabled() == nil, Tour: p.options.Demo != nil,
	}
}

func (p *Port) consoleNode() (console.Node, error) {
	best, err := p.slot.FreshestNode()
	if err != nil {
		return console.Node{}, err
	}
	node := console.Node{ID: best.ID(), Image: best.Image(), Brokers: best.LocalClients(), Restore: best.Restore, ClockOffsetMs: p.controls.Clock().OffsetMs}
	if tiered := best.Bucket.Tiered(); tiered != nil {
		node.Store = tiered.Store()
	}
	return node, nil
}
