package sqs

// The clients of the Query protocol. Each is a version from before November 2023.

import (
	"strings"
	"testing"

	"sluice/compat-tests/sluicetest"
)

func TestQuery_Boto3(t *testing.T) {
	command := []string{sluicetest.InstallPython(t, "out/boto3-query", "boto3==1.28.0", "botocore==1.31.0"), "python/boto3_jobs.py"}
	succeed(t, sluicetest.Program{Name: "boto3", Command: command, Env: startSecured(t).environment(t)})
}

func TestQuery_JavaScript(t *testing.T) {
	sluicetest.Need(t, "node", "nodejs")
	sluicetest.Install(t, "version 2 of the JavaScript SDK", "js", "npm", "install", "--no-audit", "--no-fund")
	succeed(t, sluicetest.Program{Name: "aws-sdk", Dir: "js", Command: []string{"node", "v2.js"}, Env: startSecured(t).environment(t)})
}

func TestQuery_Java(t *testing.T) {
	classpath := sluicetest.InstallJava(t, "java-v1/pom.xml", "out/java-v1", "java-v1/Jobs.java")
	succeed(t, sluicetest.Program{Name: "the Java SDK", Command: sluicetest.Java(classpath, "Jobs"), Env: startSecured(t).environment(t)})
}

func TestQuery_SymfonyMessenger(t *testing.T) {
	sluicetest.Need(t, "php", "php-cli")
	sluicetest.Install(t, "Symfony Messenger", "", "sh", "-c", `dpkg -s "$@" > /dev/null || apt-get install -y -q --no-install-recommends "$@"`,
		"install", "php-symfony-amazon-sqs-messenger", "php-curl", "php-xml")
	succeed(t, sluicetest.Program{Name: "Symfony", Command: []string{"php", "php/messenger.php"}, Env: startSecured(t).environment(t)})
}

func TestQuery_DebiansCommand(t *testing.T) {
	const program = "/usr/bin/aws"
	sluicetest.Need(t, program, "awscli")
	e := startSecured(t)
	aws := func(args ...string) string {
		command := append([]string{program, "--endpoint-url", e.url, "--output", "text", "sqs"}, args...)
		return strings.TrimSpace(succeed(t, sluicetest.Program{Name: "aws sqs " + args[0], Command: command, Env: e.environment(t, "AWS_PAGER=")}))
	}
	url := aws("create-queue", "--queue-name", "jobs", "--attributes", "VisibilityTimeout=600", "--tags", "team=a")
	aws("send-message", "--queue-url", url, "--message-body", "<a> & b+c")
	body, handle, _ := strings.Cut(aws("receive-message", "--queue-url", url, "--query", "Messages[0].[Body,ReceiptHandle]"), "\t")
	aws("delete-message", "--queue-url", url, "--receipt-handle", handle)
	hidden := aws("get-queue-attributes", "--queue-url", url, "--attribute-names", "All", "--query", "Attributes.ApproximateNumberOfMessagesNotVisible")
	if tags := aws("list-queue-tags", "--queue-url", url); body != "<a> & b+c" || hidden != "0" || tags != "TAGS\ta" {
		t.Errorf("received %q; %s messages are in flight; the tags are %q", body, hidden, tags)
	}
}
