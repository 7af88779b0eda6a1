package serve

import (
	"os"
	"strings"

	"sluice/broker"
	"sluice/cmd/sluice/internal/cli/exit"
)

// parseUsers parses the values of --user. Its errors do not repeat a value, which has a password.
func parseUsers(values []string) ([]broker.User, error) {
	var users []broker.User
	for _, value := range values {
		name, password, given := strings.Cut(value, ":")
		if !given {
			password = os.Getenv("SLUICE_SASL_PASSWORD")
		}
		if name == "" || password == "" {
			return nil, exit.Usagef("--user: want NAME:PASSWORD, or NAME with $SLUICE_SASL_PASSWORD")
		}
		users = append(users, broker.User{Name: name, Password: password})
	}
	return users, nil
}
