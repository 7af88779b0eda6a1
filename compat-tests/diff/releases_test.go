package diff

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

var (
	releases      = flag.Bool("releases", false, "compare --kafka-version with the releases of Apache Kafka")
	writeReleases = flag.Bool("write-releases", false, "rewrite the lists of differences in testdata")
)

// useRelease makes startKafka start a release, and startSluice pass it to --kafka-version.
func useRelease(t *testing.T, version string) {
	t.Helper()
	if !*releases {
		t.Skip("run with -releases: make test-full PART=kafka-versions")
	}
	t.Setenv("KAFKA_REF_VERSION", version)
	release = version
	t.Cleanup(func() { release = "" })
}

func undoProfile(_, _ string) []string { return []string{"log.segment.delete.delay.ms=60000"} }

// startRelease starts a release of Kafka, and Sluice with --kafka-version.
func startRelease(t *testing.T, version string) [2]string {
	t.Helper()
	useRelease(t, version)
	addresses := [2]string{startKafka(t, "", undoProfile), startSluice(t, undoProfile)}
	learnServed(t, addresses)
	return addresses
}

// TestReleases_Table checks every row of protocol/kafkaversion against what that release of Kafka
// was recorded to offer: the APIs, the features, and the names and defaults of the configs.
func TestReleases_Table(t *testing.T) {
	recorded := readOffers(t)
	for _, version := range kafkaReleases {
		t.Run(version, func(t *testing.T) {
			useRelease(t, version)
			kafka, sluice := recorded[version], offered(t, startSluice(t, undoProfile))
			all := maps.Clone(kafka)
			maps.Copy(all, sluice)
			var lines []string
			for _, name := range slices.Sorted(maps.Keys(all)) {
				// A value that one of them was given, or has from the dev profile, says nothing about a default.
				set := kafka[name] == "set" || sluice[name] == "set"
				if kafka[name] != sluice[name] && !set {
					lines = append(lines, fmt.Sprintf("%s\t%s\t%s\t%s", version, name, orNone(kafka[name]), orNone(sluice[name])))
				}
			}
			judgeList(t, "testdata/release-table.tsv", version, lines)
		})
	}
}

func orNone(text string) string {
	if text == "" {
		return "none"
	}
	return text
}

// offered returns a broker's APIs, features and configs, by a name that says which of them each is.
func offered(t *testing.T, address string) map[string]string {
	t.Helper()
	learnServed(t, [2]string{address, address})
	c := &conn{address: address}
	defer c.close()
	call := func(req kmsg.Request, version int16) kmsg.Response {
		req.SetVersion(inRelease(req.Key(), version))
		c.send(appendFrame(req, 0), req.ResponseKind())
		a := c.receive(setupLimit)
		if a.response == nil {
			t.Fatalf("%s does not answer %T: %s", address, req, a.detail)
		}
		return a.response
	}
	facts := map[string]string{}
	versions := call(&kmsg.ApiVersionsRequest{ClientSoftwareName: "diff", ClientSoftwareVersion: "1"}, 4).(*kmsg.ApiVersionsResponse)
	for _, k := range versions.ApiKeys {
		facts["API "+kmsg.NameForKey(k.ApiKey)] = fmt.Sprintf("%d-%d", k.MinVersion, k.MaxVersion)
	}
	for _, f := range versions.SupportedFeatures {
		facts["supported "+f.Name] = fmt.Sprintf("%d-%d", f.MinVersion, f.MaxVersion)
	}
	for _, f := range versions.FinalizedFeatures {
		facts["finalized "+f.Name] = fmt.Sprint(f.MaxVersionLevel)
	}
	describe := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1"}, {ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t"},
	}}
	var described []kmsg.DescribeConfigsResponseResource
	sluicetest.Eventually(t, setupLimit, func(context.Context) error { // until the broker is unfenced, and knows the topic
		call(createTopics("t", 1, 1), 7)
		described = call(describe, 4).(*kmsg.DescribeConfigsResponse).Resources
		return errors.Join(kerr.ErrorForCode(described[0].ErrorCode), kerr.ErrorForCode(described[1].ErrorCode))
	})
	for _, r := range described {
		for _, config := range r.Configs {
			value := "null"
			switch {
			case config.Source == kmsg.ConfigSourceStaticBrokerConfig:
				value = "set"
			case config.Value != nil:
				value = fmt.Sprintf("%q from %v", *config.Value, config.Source)
			}
			facts[strings.ToLower(r.ResourceType.String())+" "+config.Name] = strings.TrimSuffix(value, " from DEFAULT_CONFIG")
		}
	}
	small := createTopics("small", 1, 1, "segment.bytes", "1000")
	facts["error code for a small segment"] = fmt.Sprint(call(small, 7).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
	return facts
}

// TestReleases_SameAnswers is the differential test against earlier releases. It leaves out the bounds
// of each field, which mostly find the bugs that Kafka has since fixed.
func TestReleases_SameAnswers(t *testing.T) {
	// Both releases refuse the newer group protocols. "topics/internal" would give Kafka's __consumer_offsets
	// partitions that its coordinator does not load. 3.4 lacks the two timestamp limits and mutation quotas.
	const inBoth = `^(bounds/|consumer groups/|streams groups/|ShareGroups/|topics/internal)`
	// When any topic is deleted, Kafka 3 also deletes every empty group without offsets, even one that a
	// member of another scenario is just joining. So these scenarios run alone.
	deletesTopics := regexp.MustCompile(`^(topics/delete|fetch/session|groups/topic is deleted)`)
	for _, test := range []struct{ version, omitted string }{
		{"3.9.1", inBoth},
		{"3.4.1", inBoth + `|^produce/topic settings|^quotas/mutations`},
	} {
		version, omitted := test.version, regexp.MustCompile(test.omitted)
		t.Run(version, func(t *testing.T) {
			addresses := startRelease(t, version)
			prepare(t, addresses)
			report := newReport(slices.DeleteFunc(excusesFor(t, false), (*excuse).pins)...)
			all := slices.DeleteFunc(scenarios(), func(s Scenario) bool { return omitted.MatchString(s.Name) || !strings.Contains(s.Name, *only) })
			run := func(t *testing.T, n int) {
				r := newRun(t, all[n].Name, uniquePrefix(n), addresses, report)
				defer r.close()
				r.settle = 3 * time.Second // a lasting difference costs all of it
				all[n].Steps(r)
			}
			t.Run("scenarios", func(t *testing.T) {
				for n, s := range all {
					t.Run(s.Name, func(t *testing.T) {
						if !s.Alone && !deletesTopics.MatchString(s.Name) { // a parallel test starts once the others have ended
							t.Parallel()
						}
						run(t, n)
					})
				}
			})
			judgeFilter(t, report)
			t.Logf("%d scenarios, %d answers compared", len(all), report.steps)
			judgeList(t, "testdata/release-answers.tsv", version, kindsOfDifference(t, version, report))
		})
	}
}

// kindsOfDifference reduces the differences to a line for each field, and for each pair of error codes or outcomes.
func kindsOfDifference(t *testing.T, version string, report *report) (lines []string) {
	versionSuffix := regexp.MustCompile(` v\d+`)
	for _, f := range report.found {
		if slices.ContainsFunc(report.excuses, func(e *excuse) bool { return e.covers(f) }) {
			continue
		}
		values := [2]string{"*", "*"}
		if strings.HasSuffix(f.path, "ErrorCode") || f.path == "outcome" {
			values = f.values
		}
		line := strings.Join([]string{version, versionSuffix.ReplaceAllString(f.scenario, ""), f.path, values[0], values[1]}, "\t")
		if !slices.Contains(lines, line) {
			lines = append(lines, line)
			t.Logf("%s: %s: %s\n\tkafka:  %.200s\n\tsluice: %.200s", f.scenario, f.step, f.at, f.values[0], f.values[1])
		}
	}
	slices.Sort(lines)
	return lines
}

// judgeList fails for a line that the file lacks, or replaces the release's lines in it.
func judgeList(t *testing.T, file, version string, lines []string) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	known := strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
	if *writeReleases {
		known = append(slices.DeleteFunc(known, func(line string) bool { return strings.HasPrefix(line, version+"\t") }), lines...)
		slices.Sort(known[1:]) // after the heading
		if err := os.WriteFile(file, []byte(strings.Join(known, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, line := range lines {
		if !slices.Contains(known, line) {
			t.Errorf("%s lacks this difference: %s", file, line)
		}
	}
}
