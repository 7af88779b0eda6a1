package config

// sluiceRows are the configs that Apache Kafka does not have. They are Internal, so DescribeConfigs
// lists them only when they are set.
var sluiceRows = []Row{
	{Name: "sluice.admin.unrestricted", Type: Boolean, Default: "false", Internal: true,
		Doc: "Lets any caller of the admin port do what an anonymous Kafka client may not, such as reset a broker that requires authentication."},
	{Name: "sluice.admin.listener.name", Type: String, NoDefault: true, Internal: true,
		Doc: "The listener whose certificate and logins the admin port uses; if unset, the first client listener that authenticates."},
	{Name: "sluice.admin.trusted.hosts", Type: List, Valid: AnyList, Internal: true,
		Doc: "Host names under which a browser may use the admin port, besides localhost, IP addresses and the advertised hosts."},
	{Name: "sluice.cap.replication.factor", Type: Boolean, Default: "false", Internal: true,
		Doc: "For development: a new topic gets as many replicas as there are registered brokers if its creator asks for more. Set it on the controllers."},
	{Name: "sluice.console.access", Type: String, NoDefault: true, Valid: OneOf("off", "metadata", "read", "write"), Internal: true,
		Doc: "What the console offers: nothing, metadata, also record contents (read), or also changes (write). If unset, write in the dev profile and metadata otherwise."},
	{Name: "sluice.console.browsers.only", Type: Boolean, Default: "false", Internal: true,
		Doc: "Makes the admin port's path / return 404 to callers other than browsers, which Testcontainers waits for. `redpanda start` sets it."},
	{Name: "sluice.controls.enable", Type: Boolean, NoDefault: true, Internal: true,
		Doc: "Enables the test controls: faults, node controls, the clock, snapshots and the trace; if unset, only in the dev profile."},
	{Name: "sluice.dynamic.advertised.listeners", Type: Boolean, Default: "false", Internal: true,
		Doc: "Allows advertised.listeners as a per-broker dynamic config, as Kafka did with ZooKeeper. For a single broker: other nodes keep advertising its static addresses."},
	{Name: "sluice.ephemeral.max.bytes", Type: Long, NoDefault: true, Valid: AtLeast(4 << 20), Internal: true,
		Doc: "The bytes that an in-memory node (--ephemeral) stores before it behaves like a full disk; if unset, a quarter of the available memory."},
	{Name: failoverTimeoutKey, Type: Int, NoDefault: true, Valid: Between(0, 3600000), Internal: true,
		Doc: "Milliseconds after which a broker that is silent towards a majority of the voters is fenced; 0 turns that off. If unset, 2000, or 0 if broker.session.timeout.ms is set."},
	{Name: "sluice.truncated.retention.ms", Type: Long, Default: "604800000", Valid: AtLeast(-1), Internal: true,
		Doc: "How long a replica keeps the records that it truncated below its high watermark; -1 means no limit."},
	{Name: "sluice.zookeeper.brokers", Type: Int, Default: "0", Valid: AtLeast(0), Internal: true,
		Doc: "Set by the image on a node with ZooKeeper settings, which runs alone: the brokers that its replication factors need. Above 1, /ready fails."},
	{Name: "sluice.scrub.interval.ms", Type: Long, Default: "21600000", Valid: AtLeast(-1), Update: ClusterWide, Internal: true,
		Doc: "Milliseconds between the starts of two scrubber passes over all logs. -1 disables passes; damage that the broker finds otherwise is still repaired."},
	{Name: "sluice.scrub.bytes.per.second", Type: Long, Default: "8388608", Valid: AtLeast(64 << 10), Update: ClusterWide, Internal: true,
		Doc: "The rate at which the scrubber reads, over all log directories."},
}
