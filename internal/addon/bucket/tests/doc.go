// Package tests tests tiered storage, backups and restores on clusters from internal/brokertest.
package tests
