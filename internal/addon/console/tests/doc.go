// Package tests tests the console on clusters from internal/brokertest.
package tests
