package doctor

import (
	"fmt"
	"io"
	"strings"
	"time"

	"sluice/addon/doctor/health"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
)

// report holds the probe results and the findings.
type report struct {
	// Asked is the first bootstrap address that responded, and the source of the metadata.
	Asked      *endpoint   `json:"asked"`
	Others     []*endpoint `json:"others,omitempty"` // the other bootstrap addresses
	ClusterID  string      `json:"clusterId,omitempty"`
	Controller int32       `json:"controller"` // -1: none, or not known
	// ClockAheadMs is how far the controller's clock is ahead of this machine's, if known.
	ClockAheadMs *int64      `json:"clockAheadMs,omitempty"`
	Brokers      []*endpoint `json:"brokers"`
	// BackupAgeMs is the age of the newest complete backup in tiered storage, if the cluster makes any.
	BackupAgeMs *int64 `json:"backupAgeMs,omitempty"`
	// OldestPending is the tiered partition with the oldest record that has no backup.
	OldestPending *health.Pending `json:"oldestPending,omitempty"`
	// HiddenTopics means that the checks of partitions may have left out topics, which the user may not describe.
	HiddenTopics bool `json:"hiddenTopics,omitempty"`
	// Unprivileged means that the checks of brokers were left out, because the user may not read their configs.
	Unprivileged bool      `json:"unprivileged,omitempty"`
	Findings     []finding `json:"findings"`

	now time.Time // when the probes ended
}

type (
	severity = health.Severity // determines a finding's effect on the exit code
	finding  = health.Finding
)

const (
	failure = health.Error
	warning = health.Warning
)

// bootstrapBroker is the endpoint.Broker of a bootstrap address.
const bootstrapBroker int32 = -1

// endpoint is the result of probing one address.
type endpoint struct {
	Broker    int32    `json:"broker"` // -1 for a bootstrap address
	Address   string   `json:"address"`
	IPs       []string `json:"resolvesTo"`
	Connected string   `json:"connected,omitempty"` // the first reachable IP
	// ConnectMs and AnswerMs are the time for a connection, and for Metadata, in ms.
	ConnectMs   float64      `json:"connectMs,omitempty"`
	AnswerMs    float64      `json:"answerMs,omitempty"`
	Release     string       `json:"kafkaRelease,omitempty"`
	APIs        int          `json:"apis,omitempty"`
	Certificate *certificate `json:"certificate,omitempty"`
	Trouble     trouble      `json:"trouble,omitempty"`
	Detail      string       `json:"detail,omitempty"` // of the trouble

	unconnected []string // the unreachable IPs
	login       *loginFailure
	elsewhere   bool    // connect.Target.Elsewhere
	answer      *answer // nil if the probe failed
}

// certificate describes a listener's TLS certificate.
type certificate struct {
	Subject  string    `json:"subject"`
	Issuer   string    `json:"issuer"`
	Names    []string  `json:"names"`
	NotAfter time.Time `json:"notAfter"`
	Chain    int       `json:"chain"` // chain length
}

func (r *report) errors() int {
	n := 0
	for _, f := range r.Findings {
		if f.Severity == failure {
			n++
		}
	}
	return n
}

// code returns the exit code, which distinguishes an unreachable cluster from a faulty one.
func (r *report) code() int {
	switch {
	case r.errors() == 0:
		return 0
	case r.Asked.answer == nil && r.Asked.Trouble != refusedLogin:
		return exit.Unreachable
	}
	return exit.Failed
}

func (r *report) write(w io.Writer) error {
	fmt.Fprintf(w, "%s\n", r.Asked.line())
	for _, e := range r.Others {
		fmt.Fprintf(w, "%s\n", e.line())
	}
	if r.Asked.answer != nil {
		clock := ""
		if r.ClockAheadMs != nil {
			clock = fmt.Sprintf(", whose clock is %+d ms from this machine's", *r.ClockAheadMs)
		}
		fmt.Fprintf(w, "cluster %s, controller %d%s\n\n", output.Clean(r.ClusterID), r.Controller, clock)
		table := output.NewTable("BROKER", "ADVERTISES", "RESOLVES TO", "CONNECT", "RESPONSE", "KAFKA", "STATE")
		for _, b := range r.Brokers {
			state := string(b.Trouble)
			if b.Trouble == "" {
				state = "ok"
			}
			table.Row(b.Broker, b.Address, strings.Join(b.IPs, ","), ms(b.ConnectMs), ms(b.AnswerMs), b.Release, state)
		}
		if err := table.Write(w); err != nil {
			return err
		}
	}
	if r.BackupAgeMs != nil {
		fmt.Fprintf(w, "\nThe newest complete backup is %s old; `sluice restore --verify` checks it.\n", (time.Duration(*r.BackupAgeMs) * time.Millisecond).Round(time.Second))
	}
	if o := r.OldestPending; o != nil {
		fmt.Fprintf(w, "The oldest tiered record without a backup is in %s, and up to %s old.\n", output.Clean(o.Partition), (time.Duration(o.AgeMs) * time.Millisecond).Round(time.Second))
	}
	for _, f := range r.Findings {
		fmt.Fprintf(w, "\n%s: %s.\n  Change: %s.\n", f.Severity, output.Clean(f.Problem), output.Clean(f.Change))
	}
	if len(r.Findings) == 0 {
		fmt.Fprintf(w, "\nNothing is wrong: a client on this machine reaches every broker.\n")
		fmt.Fprintln(w, "Stored records were not checked; `sluice dump --verify DIRECTORY` does that.")
	}
	if r.HiddenTopics {
		fmt.Fprintln(w, "Topics that this login may not describe were not checked: their partitions may be offline or lack replicas.")
	}
	if r.Unprivileged {
		fmt.Fprintln(w, "The nodes' configs, memory, certificates, clocks, background services and backups were not checked: that needs DescribeConfigs on the cluster.")
	}
	return nil
}

// line summarizes a probe in one line.
func (e *endpoint) line() string {
	parts := []string{e.Address}
	if len(e.IPs) > 0 {
		parts = append(parts, "resolves to "+strings.Join(e.IPs, ", "))
	}
	if e.Connected != "" {
		parts = append(parts, fmt.Sprintf("connected to %s in %s", e.Connected, ms(e.ConnectMs)))
	}
	if c := e.Certificate; c != nil {
		parts = append(parts, fmt.Sprintf("certificate of %s for %s, valid until %s, by %s", output.Clean(c.Subject), output.Clean(strings.Join(c.Names, " ")), c.NotAfter.UTC().Format("2006-01-02"), output.Clean(c.Issuer)))
	}
	if e.APIs > 0 {
		parts = append(parts, fmt.Sprintf("%d APIs as of Kafka %s", e.APIs, e.Release))
	}
	if e.AnswerMs > 0 {
		parts = append(parts, "responds in "+ms(e.AnswerMs))
	}
	if e.Trouble != "" {
		parts = append(parts, string(e.Trouble))
	}
	return strings.Join(parts, "; ")
}

func ms(n float64) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprintf("%.2f ms", n)
}
