package kafkatool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/internal/scram"
)

var scramValue = regexp.MustCompile(`^(?:iterations=(?:-1|(\d{1,9})),)?password=(.+)$`)

// selectsUsers reports whether the entities can have SCRAM credentials.
func (t *configsTool) selectsUsers() bool {
	return slices.Equal(t.types, []string{"users"}) && !slices.Contains(t.names, "")
}

func (t *configsTool) describeScram(ctx context.Context, c *connect.Client) error {
	if !t.selectsUsers() {
		return nil
	}
	users, err := c.Admin.DescribeUserSCRAMs(ctx, t.names...)
	for _, user := range users.Sorted() {
		var credentials []string
		for _, info := range user.CredInfos {
			credentials = append(credentials, fmt.Sprintf("%s=iterations=%d", info.Mechanism, info.Iterations))
		}
		if user.Err == nil {
			t.printf("SCRAM credential configs for user-principal '%s' are %s\n", user.User, strings.Join(credentials, ", "))
		} else if !errors.Is(user.Err, kerr.ResourceNotFound) {
			err = withMessage(user.Err, user.ErrMessage)
		}
	}
	return err
}

// countScram returns how many of the added and removed configs are SCRAM credentials.
func (t *configsTool) countScram(added map[string]string) (n int) {
	for _, key := range slices.AppendSeq(slices.Clone(t.remove), maps.Keys(added)) {
		if scram.Named(strings.TrimSpace(key)).Valid() {
			n++
		}
	}
	return n
}

// alterScram sends one request for each mechanism, because a request may name a user only once.
func (t *configsTool) alterScram(ctx context.Context, c *connect.Client, added map[string]string) error {
	if !t.selectsUsers() || t.countScram(added) < len(added)+len(t.remove) {
		return errors.New("SCRAM credentials belong to one named user, and cannot be altered together with quotas")
	}
	user := t.names[0]
	var upserts []kadm.UpsertSCRAM
	for mechanism, value := range added {
		m := scramValue.FindStringSubmatch(strings.TrimSpace(strings.TrimSuffix(strings.TrimPrefix(strings.TrimSpace(value), "["), "]")))
		if m == nil {
			return fmt.Errorf("want %s=[password=PASSWORD] or [iterations=N,password=PASSWORD]", mechanism)
		}
		iterations, err := strconv.Atoi(cmp.Or(m[1], strconv.Itoa(scram.MinIterations)))
		if err != nil || iterations < scram.MinIterations || iterations > scram.MaxIterations {
			return fmt.Errorf("%s: iterations must be from %d to %d", mechanism, scram.MinIterations, scram.MaxIterations)
		}
		upserts = append(upserts, kadm.UpsertSCRAM{User: user, Mechanism: kadm.ScramMechanism(scram.Named(mechanism)), Iterations: int32(iterations), Password: m[2]})
	}
	outcome := func(altered kadm.AlteredUserSCRAMs, err error) error {
		return withMessage(cmp.Or(err, altered[user].Err), altered[user].ErrMessage)
	}
	for _, mechanism := range t.remove {
		deletion := kadm.DeleteSCRAM{User: user, Mechanism: kadm.ScramMechanism(scram.Named(strings.TrimSpace(mechanism)))}
		if err := outcome(c.Admin.AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{deletion}, nil)); err != nil {
			return err
		}
	}
	for upsert := range slices.Chunk(upserts, 1) {
		if err := outcome(c.Admin.AlterUserSCRAMs(ctx, nil, upsert)); err != nil {
			return err
		}
	}
	return nil
}
