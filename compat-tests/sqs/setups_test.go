package sqs

// The tools and files that declare queues.

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"sluice/compat-tests/sluicetest"
)

// With -detailed-exitcode, a plan succeeds only if it has no change.
func TestTerraform(t *testing.T) {
	prefix := conda(t, "terraform-1.15.5", "terraform=1.15.5", "terraform-provider-aws=6.46.0")
	e, dir := startSecured(t), t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("terraform")); err != nil {
		t.Fatal(err)
	}
	env := e.environment(t, "TF_VAR_endpoint="+e.url, "TF_INPUT=0", "CHECKPOINT_DISABLE=1")
	terraform := func(args ...string) {
		command := append([]string{filepath.Join(prefix, "bin", "terraform")}, args...)
		succeed(t, sluicetest.Program{Name: "terraform " + args[0], Dir: dir, Command: command, Env: env})
	}
	terraform("init", "-plugin-dir", filepath.Join(prefix, "plugins"))
	terraform("apply", "-auto-approve")
	terraform("plan", "-detailed-exitcode")
	terraform("apply", "-auto-approve", "-var", "visibility=0")
	terraform("plan", "-detailed-exitcode", "-var", "visibility=0")
	if got := describeQueues(t, e.client(password)); len(got) != 3 || !strings.Contains(got[0], "jobs-dead after 4") {
		t.Errorf("the queues are %q", got)
	}
}

func TestElasticMQ_DeclaresTheSameQueues(t *testing.T) {
	file := must(filepath.Abs("../../addon/sqs/elasticmq/testdata/elasticmq.conf"))(t)
	t.Setenv("ORDERS_DELAY", "7s")
	url, _ := startElasticMQ(t, "-Dconfig.file="+file)
	theirs := endpoint{url: url}.client(password)
	got := describeQueues(t, start(t, "--init", file).client(password))
	sluicetest.Eventually(t, patience, func(ctx context.Context) error {
		listed, err := theirs.ListQueues(ctx, &sqs.ListQueuesInput{})
		if err == nil && len(listed.QueueUrls) != len(got) {
			return fmt.Errorf("ElasticMQ has %v", listed.QueueUrls)
		}
		return err
	})
	if want := describeQueues(t, theirs); len(got) == 0 || !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// describeQueues returns a line for each queue, in order, with what an ElasticMQ configuration can set.
func describeQueues(t *testing.T, client *sqs.Client) (lines []string) {
	for _, url := range must(client.ListQueues(t.Context(), &sqs.ListQueuesInput{}))(t).QueueUrls {
		all := []types.QueueAttributeName{types.QueueAttributeNameAll}
		a := must(client.GetQueueAttributes(t.Context(), &sqs.GetQueueAttributesInput{QueueUrl: &url, AttributeNames: all}))(t).Attributes
		tags := must(client.ListQueueTags(t.Context(), &sqs.ListQueueTagsInput{QueueUrl: &url}))(t).Tags
		line := fmt.Sprintln(path.Base(url), a["VisibilityTimeout"], a["DelaySeconds"], a["ReceiveMessageWaitTimeSeconds"],
			a["FifoQueue"] == "true", a["ContentBasedDeduplication"] == "true", tags)
		var policy struct {
			DeadLetterTargetArn string
			MaxReceiveCount     json.Number
		}
		if json.Unmarshal([]byte(a["RedrivePolicy"]), &policy) == nil {
			arn := policy.DeadLetterTargetArn
			line += fmt.Sprintf("to %s after %s", arn[strings.LastIndexByte(arn, ':')+1:], policy.MaxReceiveCount)
		}
		lines = append(lines, line)
	}
	slices.Sort(lines)
	return lines
}
