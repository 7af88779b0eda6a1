package config

// clientMetricsRows defines the configs of a client metrics subscription.
var clientMetricsRows = []Row{
	{Name: "interval.ms", Type: Int, Default: "300000",
		Ignored: noClientMetrics,
		Doc:     "Milliseconds between pushes of metrics by the clients that match."},
	{Name: "match", Type: List, Valid: AnyList,
		Ignored: noClientMetrics,
		Doc:     "Selects the clients: comma-separated PARAMETER=REGEX patterns."},
	{Name: "metrics", Type: List, Valid: AnyList,
		Ignored: noClientMetrics,
		Doc:     "Name prefixes of the requested metrics; * means all."},
}
