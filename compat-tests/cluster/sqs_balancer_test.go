package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"sluice/compat-tests/sluicetest"
)

// balancedSQS is the cluster that the production recipe of the SQS guide builds.
type balancedSQS struct {
	*network
	dir      string
	env      []string
	login    string // defines the shell function "as"
	programs []*sluicetest.Program
	http     *http.Client
}

func (b *balancedSQS) shell(t *testing.T, script string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "bash", "-euo", "pipefail", "-c", b.login+script)
	cmd.Dir, cmd.Env = b.dir, append(sluicetest.Environ(), b.env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s\n%v: %s", script, err, out)
	}
	return string(out)
}

func followSQSRecipe(t *testing.T) *balancedSQS {
	t.Helper()
	locked := sluicetest.ReadPage(t, "../../docs/operate/authentication.md")
	guide := sluicetest.ReadPage(t, "../../docs/guides/sqs.md")
	b := &balancedSQS{network: newNetwork(t, 3), dir: t.TempDir()}
	b.env = []string{"PATH=" + filepath.Dir(sluicetest.Binary(t)) + ":" + os.Getenv("PATH"), "LB=" + bridgeIP, "IP1=" + b.ips[0], "IP2=" + b.ips[1], "IP3=" + b.ips[2]}
	b.shell(t, locked.Block(t, "A locked-down cluster 1")+guide.Block(t, "In production 1")+guide.Block(t, "In production 2"))
	for i, node := range b.nodes {
		name := fmt.Sprint("node", i+1)
		b.programs = append(b.programs, sluicetest.StartProgram(t, sluicetest.Program{
			Name: name, Dir: filepath.Join(b.dir, name), Env: append([]string{"IP=" + b.ips[i]}, b.env...),
			Command: append(node.Exec(), "bash", "-c", locked.Block(t, "A locked-down cluster 2")),
		}))
	}
	sluicetest.StartProgram(t, sluicetest.Program{Name: "haproxy", Dir: b.dir, Command: []string{"bash", "-c", guide.Block(t, "In production 3")}})
	accounts := locked.Block(t, "A locked-down cluster 3")
	b.shell(t, accounts+guide.Block(t, "In production 4"))
	b.login, _, _ = strings.Cut(accounts, "as admin")
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM([]byte(b.shell(t, `. ./shop.env; cat "$AWS_CA_BUNDLE"`)))
	b.http = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trusted}, MaxIdleConnsPerHost: 10}}
	return b
}

// sdk returns a client with the application's environment, and the SDK's default retries.
func (b *balancedSQS) sdk(t *testing.T) *sqs.Client {
	t.Helper()
	env := strings.Fields(b.shell(t, `. ./shop.env; echo "$AWS_REGION $AWS_ENDPOINT_URL_SQS $AWS_ACCESS_KEY_ID $AWS_SECRET_ACCESS_KEY $AWS_DEFAULT_REGION"`)) // boto3 needs the last
	return sqs.New(sqs.Options{
		Region: env[0], BaseEndpoint: &env[1], HTTPClient: b.http,
		Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: env[2], SecretAccessKey: env[3]}, nil
		}),
	})
}

func (b *balancedSQS) awaitHealth(t *testing.T, ip string, want bool) {
	t.Helper()
	sluicetest.Until(t, time.Minute, fmt.Sprintf("the health of %s is %v", ip, want), func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		request, _ := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+ip+":9324/health", nil)
		response, err := b.http.Do(request)
		if err != nil {
			return !want
		}
		response.Body.Close()
		return (response.StatusCode == http.StatusOK) == want
	})
}

// sqsApplication has no retries of its own, so each error of the SDK fails the test.
type sqsApplication struct {
	t       *testing.T
	client  *sqs.Client
	queue   *string
	sent    [3]atomic.Int64 // the accepted messages of each sender
	deleted sync.Map        // by body
}

func (a *sqsApplication) ok(ctx context.Context, err error) bool {
	if err != nil && ctx.Err() == nil {
		a.t.Error(err)
	}
	return err == nil
}

func (a *sqsApplication) send(ctx context.Context, sender int) {
	for tick := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-tick {
		body := fmt.Sprint(sender, " ", a.sent[sender].Load())
		if _, err := a.client.SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: a.queue, MessageBody: &body}); a.ok(ctx, err) {
			a.sent[sender].Add(1)
		}
	}
}

func (a *sqsApplication) work(ctx context.Context) {
	for ctx.Err() == nil {
		received, err := a.client.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{QueueUrl: a.queue, MaxNumberOfMessages: 10, WaitTimeSeconds: 20, VisibilityTimeout: 10})
		if !a.ok(ctx, err) {
			continue
		}
		for _, m := range received.Messages {
			_, err := a.client.DeleteMessage(ctx, &sqs.DeleteMessageInput{QueueUrl: a.queue, ReceiptHandle: m.ReceiptHandle})
			// A leader can die between storing a delete and answering it, and the next one refuses the SDK's retry.
			if strings.Contains(fmt.Sprint(err), "The receipt handle has expired") || a.ok(ctx, err) {
				a.deleted.Store(*m.Body, true)
			}
		}
	}
}

// awaitProgress waits until each sender has sent more messages, and all up to those are deleted.
func (a *sqsApplication) awaitProgress() {
	a.t.Helper()
	for sender := range a.sent {
		for number := range a.sent[sender].Load() + 5 {
			body := fmt.Sprint(sender, " ", number)
			sluicetest.Until(a.t, 90*time.Second, "message "+body+" is deleted", func() bool {
				_, deleted := a.deleted.Load(body)
				return deleted
			})
		}
	}
}

// Each node suffers each fault, so the queue's leader does.
func TestSQSBehindABalancer(t *testing.T) {
	if !*vanish {
		t.Skip("run by make test-full PART=sqs-cluster")
	}
	b := followSQSRecipe(t)
	b.awaitHealth(t, bridgeIP, true)
	app := &sqsApplication{t: t, client: b.sdk(t)}
	lookUp := &sqs.GetQueueUrlInput{QueueName: new("jobs")}
	found, err := app.client.GetQueueUrl(t.Context(), lookUp)
	if err != nil || !strings.HasPrefix(*found.QueueUrl, "https://"+bridgeIP) {
		t.Fatal(found, err)
	}
	app.queue = found.QueueUrl
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	for sender := range app.sent {
		running.Go(func() { app.send(ctx, sender) })
		running.Go(func() { app.work(ctx) })
	}
	for i, p := range b.programs {
		for _, fault := range []struct {
			name       string
			begin, end func()
		}{
			{"killed", p.Kill, p.Launch},
			{"paused", p.Pause, p.Resume},
			{"cut off", func() { b.isolate(t, i) }, func() { b.heal(t) }},
		} {
			app.awaitProgress()
			t.Logf("%s: %s is %s", time.Now().Format(time.TimeOnly), p.Name, fault.name)
			fault.begin()
			b.awaitHealth(t, b.ips[i], false)
			app.awaitProgress()
			fault.end()
			b.awaitHealth(t, b.ips[i], true)
			// The node that has returned may still take itself for in sync, but the controller refuses to elect it.
			b.shell(t, "until as admin cluster elect && as admin wait --in-sync; do sleep 1; ((SECONDS < 60)); done")
		}
	}
	app.awaitProgress()
	stop()
	running.Wait()
	if state := b.shell(t, "as admin queue describe jobs -o json"); !regexp.MustCompile(`"dead": *0\b`).MatchString(state) {
		t.Errorf("a refused delete may have been that of a dead letter: %s", state)
	}

	b.shell(t, `. ./shop.env; as admin access-key delete "$AWS_ACCESS_KEY_ID"`)
	sluicetest.Until(t, time.Minute, "the key is refused as revoked", func() bool {
		_, err := app.client.GetQueueUrl(t.Context(), lookUp)
		return strings.Contains(fmt.Sprint(err), "has been revoked")
	})
}
