package connect

import (
	"strings"

	"sluice/cmd/sluice/internal/cli/exit"
)

// OtherTarget selects a command's second cluster by a context, by addresses, or by both. It takes
// nothing from the environment, whose secrets are meant for the first.
func OtherTarget(context string, addresses []string, addressFlag string) (t Target, err error) {
	if context != "" {
		contexts, err := ReadContexts()
		if err != nil {
			return t, err
		}
		t, err = contexts.Target(context)
		if err != nil {
			return t, err
		}
	}
	if len(addresses) > 0 {
		t.Seeds = splitAddresses(strings.Join(addresses, ","))
		t.Source = addressFlag
	}
	if len(t.Seeds) == 0 {
		return t, exit.Usagef("%s is empty: want HOST:PORT", addressFlag)
	}
	if err := checkAddresses(t.Seeds); err != nil {
		return t, exit.Usagef("%s: %w", t.Source, err)
	}
	new(Flags).overrideSecurity(&t.Security, func(string) string { return "" })
	if err := t.Security.check(); err != nil {
		return t, exit.Usagef("the context %s must hold its whole login, since flags and the environment apply to the first cluster: %w", context, err)
	}
	return t, nil
}
