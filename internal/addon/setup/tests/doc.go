// Package tests tests set-up files on clusters from internal/brokertest.
package tests
