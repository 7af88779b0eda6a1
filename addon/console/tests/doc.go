// Package tests tests the console on clusters from broker/brokertest.
package tests
