// Package tests tests queues and their client on clusters from internal/brokertest.
package tests
