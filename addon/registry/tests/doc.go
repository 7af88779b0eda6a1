// Package tests tests the schema registry on clusters from broker/brokertest.
package tests
