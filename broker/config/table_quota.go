package config

// quotaRows: quotas and throttles.
var quotaRows = []Row{
	{Name: "quota.window.num", Type: Int, Default: "11", Valid: AtLeast(1),
		Doc: "Number of samples kept to measure clients' rates."},
	{Name: "quota.window.size.seconds", Type: Int, Default: "1", Valid: AtLeast(1),
		Doc: "Length in seconds of each sample of clients' rates."},
	{Name: "replication.quota.window.num", Type: Int, Default: "11", Valid: AtLeast(1),
		Doc: "Number of samples kept to measure the rate of replication."},
	{Name: "replication.quota.window.size.seconds", Type: Int, Default: "1", Valid: AtLeast(1),
		Doc: "Length in seconds of each sample of the rate of replication."},
	{Name: "alter.log.dirs.replication.quota.window.num", Type: Int, Default: "11", Valid: AtLeast(1),
		Doc: "Number of samples kept to measure the rate of moves between log directories."},
	{Name: "alter.log.dirs.replication.quota.window.size.seconds", Type: Int, Default: "1", Valid: AtLeast(1),
		Doc: "Length in seconds of each sample of the rate of moves between log directories."},
	{Name: "controller.quota.window.num", Type: Int, Default: "11", Valid: AtLeast(1),
		Doc: "Number of samples kept to measure the rate of controller mutations."},
	{Name: "controller.quota.window.size.seconds", Type: Int, Default: "1", Valid: AtLeast(1),
		Doc: "Length in seconds of each sample of the rate of controller mutations."},
	{Name: "client.quota.callback.class", Type: Class, NoDefault: true,
		Doc: "A Java class that decides which quota applies to a client. Not supported: setting it prevents startup."},
	{Name: "leader.replication.throttled.rate", Type: Long, Default: "9223372036854775807", Valid: AtLeast(0), Update: ClusterWide, DynamicOnly: true,
		Doc: "Maximum bytes per second that this broker sends for throttled replicas that it leads."},
	{Name: "follower.replication.throttled.rate", Type: Long, Default: "9223372036854775807", Valid: AtLeast(0), Update: ClusterWide, DynamicOnly: true,
		Doc: "Maximum bytes per second that this broker fetches for throttled replicas that it follows."},
	{Name: "replica.alter.log.dirs.io.max.bytes.per.second", Type: Long, Default: "9223372036854775807", Valid: AtLeast(0), Update: ClusterWide, DynamicOnly: true,
		Doc: "Maximum bytes per second for moves of replicas between log directories."},
}
