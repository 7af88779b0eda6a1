// Package tests tests the client-side packages against clusters from broker/brokertest. A file's
// name begins with the package that it tests.
//
// They share one package because each test binary links the whole broker, and because the broker
// imports several of them, so that a test beside their own would make Go compile it again.
package tests
