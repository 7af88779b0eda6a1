// Package tests tests `sluice recover` and the other procedures after a loss on clusters from broker/brokertest.
package tests
