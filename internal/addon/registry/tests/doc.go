// Package tests tests the schema registry on clusters from internal/brokertest.
package tests
