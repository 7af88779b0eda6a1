package config

// metricsRows defines Kafka's metrics configs.
var metricsRows = []Row{
	{Name: "metrics.num.samples", Type: Int, Default: "2", Valid: AtLeast(1),
		Ignored: javaMetrics,
		Doc:     "Number of samples per metric."},
	{Name: "metrics.sample.window.ms", Type: Long, Default: "30000", Valid: AtLeast(1),
		Ignored: javaMetrics,
		Doc:     "The length in milliseconds of one sample."},
	{Name: "metrics.recording.level", Type: String, Default: "INFO",
		Ignored: javaMetrics,
		Doc:     "The metrics recording level: INFO, DEBUG or TRACE."},
	{Name: "metric.reporters", Type: List, Default: "org.apache.kafka.common.metrics.JmxReporter", Valid: AnyList, Update: ClusterWide,
		Ignored: javaMetrics,
		Doc:     "Java metrics reporter classes."},
	{Name: "kafka.metrics.polling.interval.secs", Type: Int, Default: "10", Valid: AtLeast(1),
		Ignored: javaMetrics,
		Doc:     "Seconds between polls of the reporters in kafka.metrics.reporters."},
	{Name: "kafka.metrics.reporters", Type: List, Valid: AnyList,
		Ignored: javaMetrics,
		Doc:     "Java reporter classes for Yammer metrics."},
}
