package commandline

import (
	"slices"
	"strings"
	"testing"

	"sluice/compat-tests/sluicetest"
)

var aclSession = []string{
	"--add --allow-principal User:a --allow-host 10.0.0.0/8 --deny-principal User:b --operation read --operation DescribeConfigs --topic t --group *",
	"--add --allow-principal User:a --producer --idempotent --topic app --transactional-id app --resource-pattern-type prefixed",
	"--add --allow-principal User:a --consumer --topic app --group app --resource-pattern-type PREFIXED",
	"--add --allow-principal User:CN=ops,O=x --cluster kafka-cluster --user-principal User:a --delegation-token id",
	"--add --allow-principal User:a --operation Write --group g",
	"--add --topic t",
	"--list --principal User:a --topic apple --group g --resource-pattern-type match",
	"--remove --force --deny-principal User:b --operation Read --topic t",
	"--remove --force --group app --resource-pattern-type any",
	"--add --deny-principal User:c --deny-host 10.0.0.1 --topic t --command-config /dev/null",
	"--list",
}

// TestACLsFrontEnd is TestToolFrontEnds for kafka-acls, whose brokers need an authorizer.
func TestACLsFrontEnd(t *testing.T) {
	flags := []string{"--set", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "--set", "super.users=User:ANONYMOUS"}
	theirs, ours := sluicetest.Start(t, flags...), sluicetest.Start(t, flags...)
	for _, line := range aclSession {
		want, wantCode := runTool(t, "../reference/kafka", "tool acls "+line, theirs.Address)
		got, gotCode := runTool(t, sluicetest.Binary(t), "kafka-acls "+line, ours.Address)
		if !slices.Equal(sortedACLs(got), sortedACLs(want)) || gotCode != wantCode {
			t.Errorf("%s\nSluice, exit code %d:\n%s\nKafka, exit code %d:\n%s", line, gotCode, got, wantCode, want)
		}
	}
}

// sortedACLs joins each entry to its heading and sorts the lines, which Kafka prints in hash order.
func sortedACLs(stdout string) (lines []string) {
	heading := ""
	for line := range strings.Lines(stdout) {
		_, entry, indented := strings.Cut(line, "\t")
		if !indented {
			heading = line
		}
		lines = append(lines, heading+entry)
	}
	slices.Sort(lines)
	return lines
}
