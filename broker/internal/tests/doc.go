// Package tests tests whole nodes from outside, most on clusters from broker/brokertest. A file's
// name begins with its subject, such as refusals or share. Their clusters have no add-on: each of those
// has its own such package, and addon/all/tests is for tests that need several.
//
// They share one package because each test binary links the whole broker, and because a test beside
// a service's own would make Go compile every package between the service and the broker again.
package tests
