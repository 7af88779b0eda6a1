// Package tests tests the health checks and the check before a stop on clusters from broker/brokertest.
package tests
