package bucket

import (
	"context"

	"sluice/addon/bucket/backup"
	"sluice/broker/addon"
	"sluice/broker/web/guard"
	"sluice/broker/web/route"
)

func admin(p addon.Port) (addon.Admin, error) {
	return addon.Admin{Routes: []route.Route{restoreRoute(p)}}, nil
}

// restoreRoute deletes no topic, so delete.topic.enable=false must not forbid it.
func restoreRoute(p addon.Port) route.Route {
	return route.Stream("POST /restore", guard.Write, "Restore topics or the cluster from tiered storage",
		func(ctx context.Context, request backup.Request, events *route.Events[backup.RestoreEvent]) error {
			report, err := Restore(ctx, p.Own(), request, func(step string) {
				_ = events.Send(backup.RestoreEvent{Progress: step}) // a caller that has gone also ends ctx
			})
			if err != nil {
				return err
			}
			return events.Send(backup.RestoreEvent{Report: report})
		})
}
