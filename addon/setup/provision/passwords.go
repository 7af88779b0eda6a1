package provision

// Whether the users that exist have the passwords of their entries.

import (
	"context"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"sluice/addon/setup"
	"sluice/client/access"
	"sluice/internal/progress"
)

// maxLogins is how many test logins overlap, so that a distant cluster does not take a round trip for each step.
const maxLogins = 8

// A verdict is the result of a test login.
type verdict struct {
	matches bool
	err     error // why that is unknown
}

// testPasswords returns a verdict for each user.
func (p *planner) testPasswords(ctx context.Context) map[string]*verdict {
	verdicts := map[string]*verdict{}
	if p.SetPasswords {
		return verdicts
	}
	open := sync.OnceValues(func() (*access.Logins, error) {
		ctx, cancel := progress.WithTimeout(ctx, p.Timeout)
		defer cancel()
		return access.NewLogins(ctx, p.Kafka)
	})
	var running errgroup.Group
	running.SetLimit(maxLogins)
	for _, u := range p.file.Users {
		v := new(verdict)
		verdicts[u.Name] = v
		running.Go(func() error {
			v.matches, v.err = p.testPassword(ctx, u, open)
			return nil
		})
	}
	_ = running.Wait() // the verdicts have the errors
	return verdicts
}

func (p *planner) testPassword(ctx context.Context, u setup.User, open func() (*access.Logins, error)) (bool, error) {
	password, err := u.Password(p.Environ)
	if err != nil {
		return false, err
	}
	ctx, cancel := progress.WithTimeout(ctx, p.Timeout)
	defer cancel()
	existing, err := p.credentialsOf(ctx, u.Name)
	kept := slices.DeleteFunc(slices.Clone(existing), func(c access.Credential) bool { return !slices.Contains(mechanismsOf(u), c.Mechanism.String()) })
	if err != nil || len(kept) == 0 {
		return false, err
	}
	logins, err := open()
	if err != nil {
		return false, err
	}
	return logins.HavePassword(ctx, kept, password)
}
