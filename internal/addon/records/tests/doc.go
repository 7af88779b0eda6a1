// Package tests tests copies of records and waits for them on clusters from internal/brokertest.
package tests
