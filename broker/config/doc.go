// Package config defines every broker, topic, group and client metrics config of Kafka 4.4, and
// Sluice's own, with its type, default, valid values and update mode.
//
// Invariants: the tables are the only list of configs. Loading, DescribeConfigs, AlterConfigs
// validation and docs/reference/configs.md all derive from them. A snapshot holds only validated values.
//
// Concurrency: snapshots are immutable and safe to share. A dynamic change creates a new one.
package config
