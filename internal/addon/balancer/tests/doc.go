// Package tests tests automatic balancing on clusters from internal/brokertest.
package tests
