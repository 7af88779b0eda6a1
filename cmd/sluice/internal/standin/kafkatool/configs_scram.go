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

	"sluice/client"
	"sluice/client/access"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/auth/scram"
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
	credentials, err := access.ListCredentials(ctx, c.Client, t.names...)
	byUser := map[string][]string{}
	for _, credential := range credentials {
		text := fmt.Sprintf("%s=iterations=%d", credential.Mechanism, credential.Iterations)
		byUser[credential.User] = append(byUser[credential.User], text)
	}
	for _, user := range slices.Sorted(maps.Keys(byUser)) {
		t.printf("SCRAM credential configs for user-principal '%s' are %s\n", user, strings.Join(byUser[user], ", "))
	}
	return brokerMessage(err)
}

// brokerMessage reduces an error of the client library to what Kafka's tools print of it.
func brokerMessage(err error) error {
	if failed, ok := errors.AsType[*client.Error](err); ok {
		return withMessage(failed.Err, failed.Message)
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

// alterScram parses every credential before it changes any.
func (t *configsTool) alterScram(ctx context.Context, c *connect.Client, added map[string]string) error {
	if !t.selectsUsers() || t.countScram(added) < len(added)+len(t.remove) {
		return errors.New("SCRAM credentials belong to one named user, and cannot be altered together with quotas")
	}
	user := t.names[0]
	passwords := map[access.Credential]string{}
	for name, value := range added {
		m := scramValue.FindStringSubmatch(strings.TrimSpace(value))
		if m == nil {
			return fmt.Errorf("want %s=[password=PASSWORD] or [iterations=N,password=PASSWORD]", name)
		}
		iterations, err := strconv.Atoi(cmp.Or(m[1], strconv.Itoa(scram.MinIterations)))
		if err != nil || iterations < scram.MinIterations || iterations > scram.MaxIterations {
			return fmt.Errorf("%s: iterations must be from %d to %d", name, scram.MinIterations, scram.MaxIterations)
		}
		mechanism, _ := access.Mechanism(name) // checked by countScram
		passwords[access.Credential{User: user, Mechanism: mechanism, Iterations: int32(iterations)}] = m[2]
	}
	output.Warn(t.Err, access.NodeLoginWarning(ctx, c.Client, user))
	for _, name := range t.remove {
		mechanism, _ := access.Mechanism(strings.TrimSpace(name))
		if err := access.DeleteCredential(ctx, c.Client, user, mechanism); err != nil {
			return brokerMessage(err)
		}
	}
	for credential, password := range passwords {
		if err := access.SetCredential(ctx, c.Client, credential, password); err != nil {
			return brokerMessage(err)
		}
	}
	return nil
}
