package config

// transactionRows: transactions and their coordinator.
var transactionRows = []Row{
	{Name: "transaction.max.timeout.ms", Type: Int, Default: "900000", Valid: AtLeast(1),
		Doc: "Maximum transaction timeout in milliseconds that a producer may request."},
	{Name: "transaction.abort.timed.out.transaction.cleanup.interval.ms", Type: Int, Default: "10000", Valid: AtLeast(1),
		Doc: "Milliseconds that an open transaction lasts at least after its coordinator has loaded. Any transaction lasts at least this long or 1,000 ms, whichever is less."},
	{Name: "transaction.remove.expired.transaction.cleanup.interval.ms", Type: Int, Default: "3600000", Valid: AtLeast(1),
		Doc: "Milliseconds between checks for expired transactional ids."},
	{Name: "transaction.partition.verification.enable", Type: Boolean, Default: "true", Update: ClusterWide,
		Doc: "Whether a leader verifies with the coordinator that a partition is in the transaction before appending to it."},
	{Name: "transaction.two.phase.commit.enable", Type: Boolean, Default: "false",
		Ignored: "two-phase commit is not supported",
		Doc:     "Whether producers may prepare transactions that never time out."},
	{Name: "transactional.id.expiration.ms", Type: Int, Default: "604800000", Valid: AtLeast(1),
		Doc: "Milliseconds without a transaction after which a transactional id expires."},
	{Name: "transaction.state.log.num.partitions", Type: Int, Default: "50", Valid: AtLeast(1),
		Doc: "The number of partitions of the transaction state topic."},
	{Name: "transaction.state.log.replication.factor", Type: Short, Default: "3", Valid: AtLeast(1),
		Doc: "The replication factor of the transaction state topic. If unset, the number of brokers, up to 3."},
	{Name: "transaction.state.log.min.isr", Type: Int, Default: "2", Valid: AtLeast(1),
		Doc: "min.insync.replicas of the transaction state topic. If unset, 1 below three replicas."},
	{Name: "transaction.state.log.segment.bytes", Type: Int, Default: "104857600", Valid: AtLeast(1),
		Doc: "The segment size in bytes of the transaction state topic."},
	{Name: "transaction.state.log.load.buffer.size", Type: Int, Default: "5242880", Valid: AtLeast(1),
		Doc: "Read buffer size in bytes when a coordinator loads its partition of transaction state."},
	{Name: "add.partitions.to.txn.retry.backoff.ms", Type: Int, Default: "20", Valid: AtLeast(1),
		Doc: "Backoff in milliseconds between the broker's attempts to add partitions while the previous " +
			"transaction completes."},
	{Name: "add.partitions.to.txn.retry.backoff.max.ms", Type: Int, Default: "100", Valid: AtLeast(0),
		Doc: "Maximum milliseconds that the broker retries adding partitions to a transaction."},
}
