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

// Parts returns what a running node of any role does for a recovery.
func Parts(host addon.Host) addon.Parts {
	n := NodeIn(host.Environment())
	survey := func(_ context.Context, q query) (*Report, error) { return n.answer(q, host) }
	return addon.Parts{Calls: noderpc.Table{noderpc.Survey: noderpc.JSON(survey)}, BeforeDiscard: n.CheckDiscard}
}
