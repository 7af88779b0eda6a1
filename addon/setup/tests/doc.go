// Package tests tests set-up files on clusters from broker/brokertest.
package tests
