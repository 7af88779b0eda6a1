// Package tests tests the queue client on clusters from internal/brokertest.
package tests
