package datadir

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"sluice/broker/config"
	"sluice/broker/internal/node/advertise"
	"sluice/broker/internal/node/kraft"
	"sluice/replication/controller"
	"sluice/replication/metadata"
	"sluice/replication/quorum"
	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
)

// lostVoterTimeout is how long a lost voter has to accept a connection.
const lostVoterTimeout = 2 * time.Second

// RecoverQuorum plans to make this controller the only voter. If apply is set, it also does so and
// returns the directory with the original files. The node must then be stopped.
func RecoverQuorum(ctx context.Context, fsys vfs.FS, c *config.Broker, lost []metadata.BrokerID, apply bool) (plan *controller.QuorumRecovery, originals string, err error) {
	dirs, metadataDir := directories(c, false)
	meta, err := checkpoint.ReadMetaProperties(fsys, metadataDir)
	endpoints := advertise.ControllerEndpoints(c, c.Listeners)
	switch {
	case err != nil:
		return nil, "", fmt.Errorf("metadata log directory: %w", err)
	case meta.NodeID != c.NodeID:
		return nil, "", fmt.Errorf("%s belongs to node %d, but node.id is %d", metadataDir, meta.NodeID, c.NodeID)
	case !c.IsController || len(endpoints) == 0:
		return nil, "", errors.New("this node is no controller: recover on a surviving controller or, if there is none, " +
			"give this node the controller role and a controller listener")
	}
	if apply {
		locks, lockErr := lockFormatted(fsys, withMetadataDir(dirs, metadataDir))
		defer func() {
			for _, lock := range locks {
				err = errors.Join(err, lock.Close())
			}
		}()
		if lockErr != nil {
			return nil, "", lockErr
		}
	}
	o := kraft.Options(c, meta.ClusterID, endpoints)
	o.FS, o.Dir, o.DirectoryID = fsys, metadataDir, meta.DirectoryID
	o.Random, o.NowMs = rand.Reader, func() int64 { return time.Now().UnixMilli() }
	plan, err = controller.PlanQuorumRecovery(o, lost)
	if err != nil || plan.Done {
		return plan, "", err
	}
	if err := checkGone(ctx, plan.Voters, lost, o.Listener); err != nil {
		return nil, "", err
	}
	if apply {
		originals, err = plan.Apply()
	}
	return plan, originals, err
}

// lockFormatted locks the formatted directories. The caller closes the locks, also after an error.
func lockFormatted(fsys vfs.FS, dirs []string) (locks []io.Closer, err error) {
	for _, dir := range dirs {
		if formatted, _ := isFormatted(fsys, dir); !formatted { // a failed disk must not prevent the recovery
			continue
		}
		lock, err := fsys.Lock(dir + "/.lock")
		if errors.Is(err, vfs.ErrLocked) {
			err = fmt.Errorf("%s is %w: stop this node first", dir, vfs.ErrLocked)
		}
		if err != nil {
			return locks, err
		}
		locks = append(locks, lock)
	}
	return locks, nil
}

// checkGone fails if a voter that is said to be lost accepts connections. A recovery beside running
// voters would split the cluster.
func checkGone(ctx context.Context, voters quorum.VoterSet, lost []metadata.BrokerID, listener string) error {
	errs := make([]error, len(voters))
	var dialing sync.WaitGroup
	for i, v := range voters {
		at, known := quorum.EndpointOf(v.Endpoints, listener)
		if !known || !slices.Contains(lost, metadata.BrokerID(v.ID)) {
			continue
		}
		dialing.Go(func() {
			address := net.JoinHostPort(at.Host, strconv.Itoa(int(at.Port)))
			if conn, err := (&net.Dialer{Timeout: lostVoterTimeout}).DialContext(ctx, "tcp", address); err == nil {
				_ = conn.Close() // nothing was sent
				errs[i] = fmt.Errorf("voter %d accepts connections at %s, so it may not be lost: if that is a new machine, stop it until the recovery is done", v.ID, address)
			}
		})
	}
	dialing.Wait()
	return errors.Join(errors.Join(errs...), ctx.Err())
}
