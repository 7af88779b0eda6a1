// Package records serves the console's pages of records.
package records

import (
	"context"
	"net/http"

	"sluice/addon/console/call"
	"sluice/broker/web/guard"
	"sluice/broker/web/route"
)

// Routes returns the package's part of /api/v1.
func Routes(c call.Console) []route.Route {
	return []route.Route{
		call.Route(c, "POST /console/records/search", call.Reads, "Read a page of records", searchRecords).WithBodyLimit(call.LargeBodyBytes),
		call.Route(c, "GET /console/record", call.Reads, "Read one whole record", readRecord),
		call.Route(c, "POST /console/record", call.Writes, "Produce a record", produce).WithBodyLimit(call.LargeBodyBytes),
		call.Route(c, "POST /console/record/sample", call.Reads, "Generate a value from a schema", generateSample),
		call.Route(c, "POST /console/records/copy", call.Writes, "Copy the next matches to a topic", copyRecords).WithBodyLimit(call.LargeBodyBytes),
		call.Route(c, "POST /console/records/export/check", call.Reads, "Find out whether an export would fail", checkExport).WithBodyLimit(call.LargeBodyBytes),
		c.Restrict(call.Reads, route.Raw("GET /console/records/export", guard.Read, "Export records", "application/jsonl",
			func(ctx context.Context, q exportQuery, w http.ResponseWriter) error {
				leave, err := call.Enter(ctx, c.Shared.Exports)
				if err != nil {
					return err
				}
				defer leave()
				return c.Run(ctx, q, func(c *call.Call) error { return export(c, q, w) })
			})),
	}
}
