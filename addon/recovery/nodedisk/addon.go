package nodedisk

import (
	"context"

	"sluice/broker/addon"
	"sluice/broker/peer/noderpc"
)

// NodeIn returns the node with an environment. It need not be running.
func NodeIn(env addon.Environment) Node {
	return Node{
		FS: env.FS, Config: env.Static, LogDirs: env.LogDirs, MetadataDir: env.MetadataDir,
		Dial: env.Dial, Dialer: env.Dialer, Getenv: env.Getenv, Log: env.Log,
	}
}

// Definition is the add-on for what a running node of any role does for a recovery.
var Definition = addon.Definition{Name: "recovery", Parts: partsOf}

func partsOf(node addon.Node) addon.Parts {
	host := node.Host()
	n := NodeIn(host.Environment())
	survey := func(_ context.Context, q query) (*Report, error) { return n.answer(q, host) }
	return addon.Parts{Calls: noderpc.Table{noderpc.Survey: noderpc.JSON(survey)}, BeforeDiscard: n.CheckDiscard}
}
