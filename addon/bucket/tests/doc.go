// Package tests tests tiered storage, backups and restores on clusters from broker/brokertest.
package tests
