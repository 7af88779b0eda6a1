package main

import "os"

// applyFixtureDefaults sets the flags that every test fixture needs, unless they are given.
func (f *serveFlags) applyFixtureDefaults(given func(flag string) bool) {
	const freePort = "127.0.0.1:0"
	f.withStdin = true
	if !given("data") {
		f.ephemeral = true
	}
	if !given("log-format") {
		f.logFormat = "json"
	}
	if !given("admin") {
		f.admin = freePort
	}
	settings, _ := parseSettings(f.set) // brokerConfig reports the error
	if !given("listen") && settings["listeners"] == "" && os.Getenv("KAFKA_LISTENERS") == "" {
		f.listen = freePort
	}
}
