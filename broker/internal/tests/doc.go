// Package tests tests the broker's services from outside, on clusters from internal/brokertest: the
// console, the schema registry, queues, SQS, backup and restore, telemetry and calls between nodes.
// A file's name begins with its subject.
//
// They share one package because each test binary links the whole broker, and because a test beside
// a service's own would make Go compile every package between the service and the broker again.
package tests
