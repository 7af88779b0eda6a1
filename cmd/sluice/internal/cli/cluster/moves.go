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
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/balance"
	"sluice/internal/client/reassign"
)

const (
	// maxPollInterval is the longest pause between two readings. The pause grows to it from
	// reassignPollInterval while no move starts, because a reading lists every replica.
	maxPollInterval = 2 * time.Second
	// progressInterval is the shortest time between two lines of progress.
	progressInterval = 5 * time.Second
)

type moveFlags struct {
	connect  connect.Flags
	format   output.Format
	throttle int64
	maxWait  time.Duration
	dryRun   bool
}

func (f *moveFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.Int64Var(&f.throttle, "throttle", 0, "limit replication to and from each broker to `BYTES` per second (default no limit)")
	flags.DurationVar(&f.maxWait, "max-wait", 0, "fail if moves remain after `TIME` (default no limit)")
	flags.BoolVar(&f.dryRun, "dry-run", false, "show the plan, and change nothing")
	f.format.AddFlag(cmd)
	f.connect.Add(cmd)
}

// open connects, and reads the cluster for the first time. The caller must close the mover's client.
func (f *moveFlags) open(cmd *cobra.Command) (*mover, error) {
	if f.throttle < 0 || f.maxWait < 0 {
		return nil, exit.Usagef("--throttle and --max-wait must be positive")
	}
	c, err := f.connect.Open(cmd.Context())
	if err != nil {
		return nil, err
	}
	m := &mover{moveFlags: f, c: c, stderr: cmd.ErrOrStderr(), began: time.Now(), policy: balance.DefaultPolicy(), started: map[balance.PartitionID]int64{}}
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
	started map[balance.PartitionID]int64 // the bytes of the moves that this run has started

	progress   string    // the last line of progress
	progressAt time.Time // when the next one is due
	problems   []string  // the last ones printed
}

func (m *mover) read(ctx context.Context) error {
	cluster, err := reassign.ReadCluster(ctx, m.c.Client)
	if err != nil {
		return err
	}
	m.memory.Update(&cluster, time.Since(m.began).Milliseconds())
	m.cluster = cluster
	return nil
}

// moved counts the moves that a run has started.
type moved struct {
	Partitions int   `json:"partitions"`
	Bytes      int64 `json:"bytes"`
}

func (r moved) write(w io.Writer) {
	if r.Partitions > 0 {
		fmt.Fprintf(w, "moved %s (%s)\n", output.Count(r.Partitions, "partition"), output.Bytes(float64(r.Bytes)))
	}
}

// run returns when two readings in a row are finished: one may come from a broker that lags behind.
// It outlasts restarts of brokers and controllers, and ends early only if the user lacks a right.
func (m *mover) run(ctx context.Context) (result moved, _ error) {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM) // to say what an interruption leaves
	defer stop()
	if err := m.resume(ctx); err != nil {
		return result, connect.Failure(m.c, err)
	}
	m.warnOfThrottle(ctx)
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
			return result, fmt.Errorf("not finished after %v: the moves in progress go on, under any throttle; repeat the command to continue", m.maxWait)
		}
		pause = min(2*pause, maxPollInterval)
		if began || finished {
			pause = reassignPollInterval
		}
		select {
		case <-ctx.Done():
			return result, errors.New("interrupted: the moves in progress go on, under any throttle; repeat the command to continue")
		case <-time.After(pause):
		}
	}
	for _, bytes := range m.started {
		result.Partitions++
		result.Bytes += bytes
	}
	return result, m.unthrottle(ctx)
}

// warnOfThrottle names a throttle that this run will leave alone. An interrupted run may have set it, but
// so may an operator.
func (m *mover) warnOfThrottle(ctx context.Context) {
	ctx, cancel := m.c.Bound(ctx)
	defer cancel()
	if m.throttle == 0 && reassign.Throttled(ctx, m.c.Client, m.serving()) {
		fmt.Fprintln(m.stderr, "warning: a replication throttle is set, and stays: `sluice cluster reassign wait` removes it")
	}
}

func (m *mover) serving() (ids []int32) {
	for _, b := range m.cluster.Brokers {
		if b.State == balance.Up {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// resume applies --throttle to the reassignments that an earlier run may have left, with another rate.
func (m *mover) resume(ctx context.Context) error {
	drained := func(id int32) bool { return slices.Contains(m.policy.Drain, id) }
	var running []balance.Placement
	for _, p := range m.cluster.Partitions {
		if p.Reassigning() && (len(m.policy.Drain) == 0 || slices.ContainsFunc(p.Removing, drained)) {
			running = append(running, balance.Placement{Topic: p.ID.Topic, Partition: p.ID.Index, Replicas: p.Replicas})
		}
	}
	if m.throttle == 0 || len(running) == 0 {
		return nil
	}
	ctx, cancel := m.c.Bound(ctx)
	defer cancel()
	return reassign.Throttle(ctx, m.c.Client, running, m.throttle)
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
	next := balance.Next(m.cluster, m.policy)
	if len(next.Moves) == 0 && m.finished(next) {
		return false, true, nil
	}
	defer m.showProgress() // last, because the whole plan of a large cluster could outlast ctx
	if len(next.Moves) == 0 || m.watching {
		m.report(append(next.Obstacles, m.stalled()...)...)
		return false, false, nil
	}
	if err := m.throttleMoves(ctx, next.Moves); err != nil {
		return false, false, err
	}
	for _, move := range next.Moves {
		m.started[move.ID()] = max(m.started[move.ID()], move.Bytes)
	}
	err := reassign.Start(ctx, m.c.Client, next.Moves)
	return err == nil, false, err
}

func (m *mover) throttleMoves(ctx context.Context, moves []balance.Move) error {
	if m.throttle == 0 {
		return nil
	}
	var copies []balance.Placement
	var transfers []reassign.Move
	for _, move := range moves {
		if move.Transfer != nil {
			transfers = append(transfers, reassign.Move{Replica: reassign.Replica{Broker: move.Transfer.Broker}})
		} else if len(move.Added()) > 0 {
			copies = append(copies, move.Placement)
		}
	}
	if len(copies) > 0 {
		if err := reassign.Throttle(ctx, m.c.Client, copies, m.throttle); err != nil {
			return err
		}
	}
	return reassign.ThrottleMoves(ctx, m.c.Client, transfers, m.throttle)
}

// unthrottle removes the throttle of --throttle, unless somebody else's moves may depend on it.
func (m *mover) unthrottle(ctx context.Context) error {
	if m.throttle == 0 {
		return nil
	}
	if len(m.cluster.Copying()) > 0 {
		fmt.Fprintln(m.stderr, "the throttle remains for other reassignments: `sluice cluster reassign wait` removes it")
		return nil
	}
	ctx, cancel := m.c.Bound(ctx)
	defer cancel()
	var withDisks []int32
	for _, b := range m.cluster.Brokers {
		if len(b.Disks) > 1 && len(m.policy.Drain) == 0 { // a drain moves nothing between disks
			withDisks = append(withDisks, b.ID)
		}
	}
	return errors.Join(removeThrottle(ctx, m.c), connect.Failure(m.c, reassign.RemoveMoveThrottle(ctx, m.c.Client, withDisks)))
}

// stalled describes the first reassignment in progress that needs an operator, if there is one.
func (m *mover) stalled() []string {
	serving := m.serving()
	for _, p := range m.cluster.Partitions {
		if obstacle := obstacleOf(p, serving); p.Reassigning() && obstacle != "" {
			return []string{obstacle}
		}
	}
	return nil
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
	line := fmt.Sprintf("%s to move, %d moving, %s left to copy", output.Count(len(plan.Moves), "partition"),
		len(m.cluster.Copying()), output.Bytes(float64(plan.Bytes()+plan.Pending)))
	if line != m.progress {
		fmt.Fprintln(m.stderr, line)
	}
	m.progress = line
}
