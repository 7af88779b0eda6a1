// Package tests tests the SQS endpoint on clusters from internal/brokertest.
package tests
