// Package tests has the tests on whole clusters that need several add-ons, or that check the broker through
// one, as by the doctor's findings. A file's name begins with its subject.
package tests
