// Package tests tests the SQS endpoint on clusters from broker/brokertest.
package tests
