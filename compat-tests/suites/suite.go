package main

import (
	"io"
	"slices"
	"time"
)

// suite is a row of the table: a client's tests as its authors ship them through a package registry, or a suite of our own where they ship none.
type suite struct {
	// name is that of the make target, compat-NAME, and of the files in baselines/ and results/.
	name string
	// client and version are what the matrix calls it; source says where its tests come from.
	client, version, source string
	// own marks a suite written for this project; its source is a path below compat-tests.
	own bool
	// core suites run in `make test-full PART=suites`, the others are left to `make test-full PART=record-suites`.
	core bool
	// budget is how long the tests may take; what has not ended by then is ended, and counts as not run. Installing is not in it.
	budget time.Duration
	// brokers is how many the tests want.
	brokers int
	// ownBrokers says that the tests start their brokers themselves: $SERVER says which, $SLUICE is the binary. $OUT still holds what an interrupted run
	// left there when it is to go on.
	ownBrokers bool
	// settings are lines of server.properties for both servers.
	settings []string
	// needs is a suite whose install this one builds on: $NEEDS is that one's folder.
	needs string
	// install is a bash script that runs once, in the suite's folder in the cache, with the network: it fetches and compiles. $HERE is this
	// folder. What it names with a version is fetched anew when the script changes.
	install string
	// run is a bash script that runs in the suite's folder without a network but loopback. $BOOTSTRAP is the broker, $OUT an empty folder, $HERE
	// and $TOOL this folder and reference/kafka. $ONLY, if not empty, is a file with the names of the tests that are asked about; a script may run all the
	// same. Its exit code does not count, what parse reads does.
	run string
	// parse reads the outcome of each test from what run printed and left in the folder. It adds their messages to why.
	parse func(output io.Reader, dir string, why messages) (map[string]string, error)
	// audit describes how to run the suite with no broker.
	audit auditPlan
}

// What suites with tests of ACLs need: an authorizer that lets everybody do what no ACL is about.
const (
	authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	allowed    = "allow.everyone.if.no.acl.found=true"
)

// table is the list of all suites.
var table = slices.Concat(goSuites, pythonSuites, nativeSuites, nodeSuites, kafkaSuites)

func find(name string) *suite {
	for i := range table {
		if table[i].name == name {
			return &table[i]
		}
	}
	return nil
}
