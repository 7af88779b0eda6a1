package main

import (
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker"
	"sluice/broker/brokertest"
	"sluice/cmd/sluice/internal/standin/kafkatool"
)

// A group has read 3,000 of 20,000 records, all from one of six partitions.
func TestFrontEndsAgreeOnLag(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	b := brokertest.StartOnLoopback(t, 1, broker.Config{Admin: "127.0.0.1:0"}).Nodes[0]
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Address()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	check(err)
	defer client.Close()
	_, err = kadm.NewClient(client).CreateTopic(ctx, 6, 1, nil, "t")
	check(err)
	var records []*kgo.Record
	for i := range int32(20_000) {
		records = append(records, &kgo.Record{Topic: "t", Partition: i % 6})
	}
	check(client.ProduceSync(ctx, records...).FirstErr())

	sluice := func(line string) string {
		t.Helper()
		var out strings.Builder
		cmd := newRootCommand()
		cmd.SetArgs(append(strings.Fields(line), "-b", b.Address()))
		cmd.SetOut(&out)
		check(cmd.Execute())
		return out.String()
	}
	kafkaTool := func() string {
		var out strings.Builder
		argv := []string{"kafka-consumer-groups", "--bootstrap-server", b.Address(), "--describe", "--group", "g"}
		kafkatool.Run(ctx, argv, kafkatool.Process{Out: &out, Err: io.Discard})
		return out.String()
	}
	console := func(path string) string {
		t.Helper()
		response, err := http.Get("http://" + b.AdminAddress() + "/api/v1/console/" + path)
		check(err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		check(err)
		return string(body)
	}
	expect := func(output, pattern, want string) {
		t.Helper()
		var got []string
		for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(output, -1) {
			got = append(got, match[1])
		}
		if strings.Join(got, " ") != want {
			t.Errorf("got lags %v, want %s, in:\n%s", got, want, output)
		}
	}
	const (
		lagField     = `"(?:totalLag|lag)": ?"?(-?\d+)`
		lagColumn    = `(?m)^g +t +\d+ +\S+ +\S+ +(\S+)`
		perPartition = "334 3334 3333 3333 3333 3333"
	)
	agree := func() {
		t.Helper()
		expect(sluice("group describe g -o json"), lagField, "17000 "+perPartition)
		expect(console("group?group=g"), lagField, "17000 "+perPartition)
		expect(console("live?topic=t&group=g"), lagField, "17000 "+perPartition)
		expect(console("groups"), lagField, "17000 17000")
	}

	sluice("group reset g --to 3000 --topic t:0")
	agree()
	expect(kafkaTool(), lagColumn, "334") // Kafka's tool omits partitions without a commit or an owner

	sluice("group reset g --to beginning --topic t:1,2,3,4,5")
	agree()
	expect(kafkaTool(), lagColumn, perPartition)
}
