// Package cluster serves the console's pages of the brokers, their clients, their health and their transactions.
package cluster

import (
	"sluice/addon/console/call"
	"sluice/broker/web/route"
)

// Routes returns the package's part of /api/v1.
func Routes(c call.Console) []route.Route {
	return []route.Route{
		call.Route(c, "GET /console/live", call.Describes, "Sample the live view", live),
		call.Route(c, "GET /console/cluster", call.Describes, "Describe brokers and quorum", describeCluster),
		call.Route(c, "GET /console/balance", call.Describes, "Explain the plan for balancing", showBalancePlan),
		call.Route(c, "GET /console/clients", call.Describes, "List connected clients", clients),
		call.Route(c, "GET /console/overview", call.Describes, "Sum up lag and problems", showOverview),
		call.Route(c, "GET /console/protection", call.Describes, "List the findings and describe the backups", describeProtection),
		call.Route(c, "GET /console/protection/states", call.Describes, "List the stored states", storedStates),
		call.Route(c, "GET /console/protection/recovery", call.Describes, "Show the plan of sluice recover", showRecoveryPlan),
		call.Route(c, "GET /console/charts", call.Describes, "Read the last hour's history", readCharts),
		call.Route(c, "GET /console/transactions", call.Describes, "List open transactions", allTransactions),
		call.Route(c, "GET /console/transactions/list", call.Describes, "List the open transactions of prompt brokers", listTransactions),
		call.Route(c, "DELETE /console/transaction", call.Writes, "Abort a transaction", abortTransaction),
		call.Route(c, "GET /console/transactions/hanging", call.Describes, "Find hanging transactions", listHanging),
		call.Route(c, "DELETE /console/transaction/hanging", call.Writes, "Abort a hanging transaction", abortHanging),
	}
}
