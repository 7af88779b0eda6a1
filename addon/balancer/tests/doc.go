// Package tests tests automatic balancing on clusters from broker/brokertest.
package tests
