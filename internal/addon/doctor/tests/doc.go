// Package tests tests the health checks and the check before a stop on clusters from internal/brokertest.
package tests
