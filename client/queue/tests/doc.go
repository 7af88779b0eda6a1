// Package tests tests queues and their client on clusters from broker/brokertest.
package tests
