// Package wholenode has the tests that start nodes through package broker, and use only its names and clients.
package wholenode
