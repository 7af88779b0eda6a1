// Package sqs tests the SQS endpoint with the AWS SDKs, with tools built on them, and with the tests
// of moto and LocalStack. Every client gets a loopback endpoint and static credentials.
package sqs

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"sluice/compat-tests/sluicetest"
)

const (
	user, password = "worker", "s3cret/+="
	region         = "us-east-1"
	patience       = 3 * time.Minute
)

// endpoint is a broker with its SQS endpoint.
type endpoint struct {
	*sluicetest.Process
	url string
}

func start(t testing.TB, args ...string) endpoint {
	address := sluicetest.FreeAddress(t)
	return endpoint{sluicetest.Start(t, append(args, "--sqs", address)...), "http://" + address}
}

// startSecured starts a broker that checks every signature.
func startSecured(t testing.TB) endpoint { return start(t, "--user", user+":"+password) }

// environment keeps an SDK away from the user's AWS files and from the instance metadata service. The
// endpoint is also its proxy, so that a request for any other host fails there.
func (e endpoint) environment(t testing.TB, more ...string) []string {
	missing := filepath.Join(t.TempDir(), "missing")
	return append(more,
		"AWS_ENDPOINT_URL="+e.url, "AWS_ENDPOINT_URL_SQS="+e.url, "AWS_REGION="+region, "AWS_DEFAULT_REGION="+region,
		"AWS_ACCESS_KEY_ID="+user, "AWS_SECRET_ACCESS_KEY="+password, "AWS_EC2_METADATA_DISABLED=true",
		"AWS_CONFIG_FILE="+missing, "AWS_SHARED_CREDENTIALS_FILE="+missing,
		"http_proxy="+e.url, "https_proxy="+e.url, "no_proxy=127.0.0.1,localhost")
}

func (e endpoint) client(secret string) *sqs.Client {
	return sqs.New(sqs.Options{
		Region: region, BaseEndpoint: &e.url,
		Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: user, SecretAccessKey: secret}, nil
		}),
	})
}

func must[T any](value T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

const boto3 = "boto3==1.45.8"

func python(t testing.TB) string {
	return sluicetest.InstallPython(t, "out/python", boto3, "celery[sqs]==5.7.0", "moto==5.2.7", "pytest==9.2.0", "freezegun==1.5.5")
}

// conda installs packages of conda-forge, and returns their prefix.
func conda(t testing.TB, name string, packages ...string) string {
	prefix := filepath.Join(must(os.UserCacheDir())(t), "sluice", name)
	if _, err := os.Stat(filepath.Join(prefix, "bin")); err != nil {
		sluicetest.Install(t, name, "", append([]string{"micromamba", "create", "-qy", "-p", prefix, "--override-channels", "-c", "conda-forge"}, packages...)...)
	}
	return prefix
}

// succeed runs a program, and returns its output.
func succeed(t *testing.T, p sluicetest.Program) string {
	t.Helper()
	program := sluicetest.StartProgram(t, p)
	if code := program.Wait(patience); code != 0 {
		t.Fatalf("%s ended with code %d", p.Name, code)
	}
	return program.Output()
}

func TestBoto3(t *testing.T) {
	command := []string{sluicetest.InstallPython(t, "out/boto3", boto3), "python/boto3_jobs.py"}
	succeed(t, sluicetest.Program{Name: "boto3", Command: command, Env: startSecured(t).environment(t)})
}

func TestCelery(t *testing.T) {
	interpreter := python(t)
	env := startSecured(t).environment(t, "RESULTS="+filepath.Join(t.TempDir(), "results"), "PYTHONDONTWRITEBYTECODE=1")
	worker := sluicetest.StartProgram(t, sluicetest.Program{
		Name: "the Celery worker", Dir: "python", Env: env,
		Command: []string{interpreter, "-m", "celery", "-A", "celery_jobs", "worker", "--concurrency", "2", "--loglevel", "info"},
	})
	succeed(t, sluicetest.Program{Name: "the Celery client", Dir: "python", Env: env, Command: []string{interpreter, "celery_jobs.py"}})
	if code := worker.Terminate(patience); code != 0 {
		t.Errorf("the worker ended with code %d", code)
	}
}

func TestJavaScript(t *testing.T) {
	sluicetest.Need(t, "node", "nodejs")
	sluicetest.Install(t, "the JavaScript SDK and sqs-consumer", "js", "npm", "install", "--no-audit", "--no-fund")
	succeed(t, sluicetest.Program{Name: "sqs-consumer", Dir: "js", Command: []string{"node", "jobs.js"}, Env: startSecured(t).environment(t)})
}

// The Go SDK checks digests and signs its requests. Its long visibility timeout outlives a crash.
func TestGo(t *testing.T) {
	e, ctx := startSecured(t), t.Context()
	client := e.client(password)
	if _, err := e.client("wrong").ListQueues(ctx, &sqs.ListQueuesInput{}); err == nil {
		t.Error("a wrong secret was accepted")
	}
	if _, err := client.GetQueueUrl(ctx, &sqs.GetQueueUrlInput{QueueName: new("jobs")}); !errors.As(err, new(*types.QueueDoesNotExist)) {
		t.Errorf("got %v for a missing queue", err)
	}
	url := must(client.CreateQueue(ctx, &sqs.CreateQueueInput{QueueName: new("jobs")}))(t).QueueUrl
	receive := func(want string) *string {
		t.Helper()
		got := must(client.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{
			QueueUrl: url, MaxNumberOfMessages: 10, VisibilityTimeout: 1800, WaitTimeSeconds: 20, MessageAttributeNames: []string{"All"},
		}))(t).Messages
		if len(got) != 1 || *got[0].Body != want || string(got[0].MessageAttributes["raw"].BinaryValue) != "\x00\xff" {
			t.Fatalf("got %+v, want only %s", got, want)
		}
		return got[0].ReceiptHandle
	}
	send := func(body string) {
		must(client.SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: url, MessageBody: &body, MessageAttributes: map[string]types.MessageAttributeValue{
			"raw": {DataType: new("Binary"), BinaryValue: []byte("\x00\xff")},
		}}))(t)
	}
	send("held")
	held := receive("held")
	send("waiting")

	e.Kill()
	e.Launch()
	e.WaitReady()
	must(client.DeleteMessage(ctx, &sqs.DeleteMessageInput{QueueUrl: url, ReceiptHandle: receive("waiting")}))(t)
	must(client.ChangeMessageVisibility(ctx, &sqs.ChangeMessageVisibilityInput{QueueUrl: url, ReceiptHandle: held, VisibilityTimeout: 1}))(t)
	receive("held")
}
