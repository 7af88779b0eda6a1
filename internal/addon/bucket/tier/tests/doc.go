// Package tests tests tiered storage on clusters from internal/brokertest.
package tests
