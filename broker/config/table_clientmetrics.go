package config

// clientMetricsRows defines the configs of a client metrics subscription.
var clientMetricsRows = []Row{
	{Name: "interval.ms", Type: Int, Default: "300000",
		Doc: "Milliseconds between pushes of metrics by the clients that match."},
	{Name: "match", Type: List, Valid: AnyList,
		Doc: "Selects the clients: comma-separated PARAMETER=REGEX patterns."},
	{Name: "metrics", Type: List, Valid: AnyList,
		Doc: "Name prefixes of the requested metrics; * means all."},
}
