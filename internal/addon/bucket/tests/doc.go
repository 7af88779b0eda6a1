// Package tests tests backups and restores on clusters from internal/brokertest.
package tests
