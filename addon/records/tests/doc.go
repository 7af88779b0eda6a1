// Package tests tests copies of records and waits for them on clusters from broker/brokertest.
package tests
