package cluster

// What `drain` and `balance` share: their flags, and the loop that carries it out.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/client/reassign"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/units"
	"sluice/protocol/topicpartition"
	"sluice/replication/balance"
)

const (
	// maxPollInterval is the longest pause between two readings. The pause grows to it from
	// reassignPollInterval while no move starts, because a reading lists every replica.
	maxPollInterval = 2 * time.Second
	// progressInterval is the shortest time between two lines of progress.
	progressInterval = 5 * time.Second
	// movesGoOn ends the error of a run that leaves early.
	movesGoOn = "the moves in progress go on, under any throttle; repeat the command to continue"
)

type moveFlags struct {
	connect  connect.Flags
	format   output.Format
	throttle int64
	maxWait  time.Duration
	maxStall time.Duration
	dryRun   bool
}

func (f *moveFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.Int64Var(&f.throttle, "throttle", 0, "limit replication to and from each broker to `BYTES` per second (default no limit)")
	flags.DurationVar(&f.maxWait, "max-wait", 0, "fail if moves remain after `TIME` (default no limit)")
	flags.DurationVar(&f.maxStall, "max-stall", 10*time.Minute, "fail if no copy makes progress for `TIME`; 0 for no limit")
	flags.BoolVar(&f.dryRun, "dry-run", false, "show the plan, and change nothing")
	f.format.AddFlag(cmd)
	f.connect.Add(cmd)
}

// open connects, and reads the cluster for the first time. The caller must close the mover's client.
func (f *moveFlags) open(cmd *cobra.Command) (*mover, error) {
	if f.throttle < 0 || f.maxWait < 0 || f.maxStall < 0 {
		return nil, exit.Usagef("--throttle, --max-wait and --max-stall must be positive")
	}
	c, err := f.connect.Open(cmd.Context())
	if err != nil {
		return nil, err
	}
	m := &mover{moveFlags: f, c: c, stderr: cmd.ErrOrStderr(), began: time.Now(), policy: balance.DefaultPolicy(), started: map[topicpartition.Name]int64{}}
	ctx, cancel := c.Bound(cmd.Context())
	defer cancel()
	err = reassign.CheckVersion(ctx, c.Client)
	if errors.Is(err, reassign.ErrOldCluster) {
		err = fmt.Errorf("%w: use `sluice cluster reassign`", err)
	}
	if err == nil {
		err = m.read(ctx)
	}
	if err != nil {
		c.Close()
		return nil, connect.Failure(c, err)
	}
	return m, nil
}

// mover carries out a plan a few moves at a time. It plans each batch from a new reading and keeps
// nothing that matters, so a command that was interrupted goes on where it stopped.
type mover struct {
	*moveFlags
	c      *connect.Client
	stderr io.Writer
	began  time.Time
	policy balance.Policy
	// watching means that the cluster starts the moves itself.
	watching bool
	// prepare follows each reading.
	prepare func(context.Context) error
	// finished is asked once nothing can be started. It reports whether there is nothing to wait for.
	finished func(balance.Plan) bool

	cluster balance.Cluster // the latest reading
	memory  balance.Memory
	watch   balance.Watch                 // set by run
	started map[topicpartition.Name]int64 // the bytes of the moves that this run has started

	progress   string    // the last line of progress
	progressAt time.Time // when the next one is due
	problems   []string  // the last ones printed
}

func (m *mover) read(ctx context.Context) error {
	cluster, err := reassign.ReadCluster(ctx, m.c.Client)
	if err != nil {
		return err
	}
	m.memory.Update(&cluster, m.nowMs())
	m.cluster = cluster
	return nil
}

func (m *mover) nowMs() int64 { return time.Since(m.began).Milliseconds() }

// moved counts the moves that a run has started.
type moved struct {
	Partitions int   `json:"partitions"`
	Bytes      int64 `json:"bytes"`
}

func (r moved) write(w io.Writer) {
	if r.Partitions > 0 {
		fmt.Fprintf(w, "moved %s (%s)\n", units.Count(r.Partitions, "partition"), output.Bytes(float64(r.Bytes)))
	}
}

// run returns when two readings in a row are finished: one may come from a broker that lags behind.
// It outlasts restarts of brokers and controllers, within --max-stall.
func (m *mover) run(ctx context.Context) (result moved, _ error) {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM) // to say what an interruption leaves
	defer stop()
	if err := m.resume(ctx); err != nil {
		return result, connect.Failure(m.c, err)
	}
	m.warnOfThrottle(ctx)
	warn(m.stderr, balance.Whole(m.cluster, m.policy).Warnings...)
	m.watch = balance.Watch{Drain: m.policy.Drain, LimitMs: m.maxStall.Milliseconds()}
	pause, finishedBefore := reassignPollInterval, false
	for {
		began, finished, err := m.round(ctx)
		if isDenied(err) {
			return result, connect.Failure(m.c, err)
		}
		if err != nil && ctx.Err() == nil {
			m.report(connect.Failure(m.c, err).Error())
		}
		if finished && finishedBefore {
			break
		}
		finishedBefore = finished
		if !finished && m.maxWait > 0 && time.Since(m.began) >= m.maxWait {
			return result, fmt.Errorf("not finished after %v: %s", m.maxWait, movesGoOn)
		}
		if !finished && m.watch.Expired(m.nowMs()) {
			lines := slices.Concat([]string{fmt.Sprintf("no progress for %v: %s", m.maxStall, movesGoOn)}, m.problems)
			return result, errors.New(strings.Join(lines, "\n"))
		}
		pause = min(2*pause, maxPollInterval)
		if began || finished {
			pause = reassignPollInterval
		}
		select {
		case <-ctx.Done():
			return result, errors.New("interrupted: " + movesGoOn)
		case <-time.After(pause):
		}
	}
	for _, bytes := range m.started {
		result.Partitions++
		result.Bytes += bytes
	}
	return result, m.unthrottle(ctx)
}

func isDenied(err error) bool {
	return errors.Is(err, kerr.ClusterAuthorizationFailed) || errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.SaslAuthenticationFailed)
}

// round reads the cluster and starts the next moves.
func (m *mover) round(ctx context.Context) (began, finished bool, _ error) {
	ctx, cancel := m.c.Bound(ctx)
	defer cancel()
	if err := m.read(ctx); err != nil {
		return false, false, err
	}
	if err := m.prepare(ctx); err != nil {
		return false, false, err
	}
	stalls := m.watch.Update(m.cluster, m.nowMs())
	if began, err := m.cancelHopeless(ctx, stalls); began || err != nil {
		return began, false, err // the next reading has the space that the copies took
	}
	next := balance.Next(m.cluster, m.policy)
	if len(next.Moves) == 0 && m.finished(next) {
		return false, true, nil
	}
	defer m.showProgress() // last, because the whole plan of a large cluster could outlast ctx
	if len(next.Moves) == 0 || m.watching {
		m.report(append(next.Obstacles, summarize(stalls)...)...)
		return false, false, nil
	}
	if err := m.throttleMoves(ctx, next.Moves); err != nil {
		return false, false, err
	}
	for _, move := range next.Moves {
		m.started[move.ID()] = max(m.started[move.ID()], move.Bytes)
	}
	err := m.start(ctx, next.Moves)
	return err == nil, false, err
}

func (m *mover) start(ctx context.Context, moves []balance.Move) error {
	err := reassign.Start(ctx, m.c.Client, moves)
	if err == nil {
		m.watch.Started(m.nowMs())
	}
	return err
}

// cancelHopeless cancels the reassignments that will never complete, so that they are planned again. A
// drain cancels any that keeps a replica on its brokers, since it cannot know those of an earlier run.
// Otherwise a run cancels only its own.
func (m *mover) cancelHopeless(ctx context.Context, stalls []balance.Stall) (cancelled bool, _ error) {
	var moves []balance.Move
	for _, s := range stalls {
		if _, own := m.started[s.ID]; s.Cancel && (own || len(m.policy.Drain) > 0) {
			moves = append(moves, s.Cancellation())
		}
	}
	if len(moves) == 0 {
		return false, nil
	}
	if err := m.start(ctx, moves); err != nil {
		return false, err
	}
	for _, move := range moves {
		delete(m.started, move.ID())
		fmt.Fprintf(m.stderr, "cancelled the move of %s, whose destination is gone or lacks the space\n", output.Clean(move.ID().String()))
	}
	return true, nil
}

// summarize describes the first stall, if there is one.
func summarize(stalls []balance.Stall) []string {
	switch len(stalls) {
	case 0:
		return nil
	case 1:
		return []string{stalls[0].String()}
	}
	return []string{fmt.Sprintf("%s (%s stalled in all)", stalls[0], units.Count(len(stalls), "move"))}
}

// report prints the problems that are new.
func (m *mover) report(problems ...string) {
	for _, problem := range problems {
		if !slices.Contains(m.problems, problem) {
			fmt.Fprintln(m.stderr, "waiting:", output.Clean(problem))
		}
	}
	m.problems = problems
}

func (m *mover) showProgress() {
	began := time.Now()
	if began.Before(m.progressAt) {
		return
	}
	plan := balance.Whole(m.cluster, m.policy)
	m.progressAt = time.Now().Add(max(progressInterval, 10*time.Since(began))) // at most a tenth of the time
	line := fmt.Sprintf("%s to move, %d moving, %s left to copy", units.Count(len(plan.Moves), "partition"),
		len(m.cluster.Copying()), output.Bytes(float64(plan.Bytes()+plan.Pending)))
	if line != m.progress {
		fmt.Fprintln(m.stderr, line)
	}
	m.progress = line
}
