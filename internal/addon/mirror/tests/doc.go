// Package tests tests mirrors on clusters from internal/brokertest.
package tests
