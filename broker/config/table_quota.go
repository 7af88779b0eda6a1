package config

// quotaRows: quotas and throttles.
var quotaRows = []Row{
	{Name: "quota.window.num", Type: Int, Default: "11", Valid: AtLeast(1),
		Doc: "How many windows are kept to measure clients' rates."},
	{Name: "quota.window.size.seconds", Type: Int, Default: "1", Valid: AtLeast(1),
		Doc: "Length in seconds of a window that clients' rates are measured over."},
	{Name: "replication.quota.window.num", Type: Int, Default: "11", Valid: AtLeast(1),
		Doc: "How many windows are kept to measure the rate of replication."},
	{Name: "replication.quota.window.size.seconds", Type: Int, Default: "1", Valid: AtLeast(1),
		Doc: "Length in seconds of a window that the rate of replication is measured over."},
	{Name: "alter.log.dirs.replication.quota.window.num", Type: Int, Default: "11", Valid: AtLeast(1),
		Doc: "How many windows are kept to measure the rate of moves between log directories."},
	{Name: "alter.log.dirs.replication.quota.window.size.seconds", Type: Int, Default: "1", Valid: AtLeast(1),
		Doc: "Length in seconds of a window that the rate of moves between log directories is measured over."},
	{Name: "controller.quota.window.num", Type: Int, Default: "11", Valid: AtLeast(1),
		Doc: "How many windows are kept to measure the rate of controller mutations."},
	{Name: "controller.quota.window.size.seconds", Type: Int, Default: "1", Valid: AtLeast(1),
		Doc: "Length in seconds of a window that the rate of controller mutations is measured over."},
	{Name: "client.quota.callback.class", Type: Class, NoDefault: true,
		Doc: "A Java class that decides which quota applies to a client. Not supported: setting it stops the start."},
	{Name: "leader.replication.throttled.rate", Type: Long, Default: "9223372036854775807", Valid: AtLeast(0), Update: ClusterWide, DynamicOnly: true,
		Doc: "The most bytes a second that this broker sends for throttled replicas that it leads."},
	{Name: "follower.replication.throttled.rate", Type: Long, Default: "9223372036854775807", Valid: AtLeast(0), Update: ClusterWide, DynamicOnly: true,
		Doc: "The most bytes a second that this broker fetches for throttled replicas that it follows."},
	{Name: "replica.alter.log.dirs.io.max.bytes.per.second", Type: Long, Default: "9223372036854775807", Valid: AtLeast(0), Update: ClusterWide, DynamicOnly: true,
		Doc: "The most bytes a second for moves of replicas between log directories."},
}
