// Package tests tests mirrors on clusters from broker/brokertest.
package tests
