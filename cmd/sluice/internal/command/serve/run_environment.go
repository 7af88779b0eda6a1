package serve

import (
	"cmp"
	"net/url"
	"os"
	"slices"
	"strings"

	"sluice/broker"
	"sluice/cmd/sluice/internal/cli/adminport"
	"sluice/cmd/sluice/internal/cli/connect"
)

// The variables of the command of `sluice run`. Quarkus and Micronaut read those that begin with KAFKA_.
var (
	bootstrapVariables = []string{"KAFKA_BOOTSTRAP_SERVERS", "SPRING_KAFKA_BOOTSTRAP_SERVERS", "SLUICE_BOOTSTRAP", "RPK_BROKERS"}
	registryVariables  = []string{"SCHEMA_REGISTRY_URL", "KAFKA_SCHEMA_REGISTRY_URL", "SPRING_KAFKA_PROPERTIES_SCHEMA_REGISTRY_URL"}

	// removedVariables would give sluice commands the cluster or the login of the user, or of an outer run.
	removedVariables = []string{"SLUICE_CONTEXT", connect.LoginVariable, "SLUICE_SCHEMA_REGISTRY_URL", "SLUICE_SCHEMA_REGISTRY_TOKEN"}
)

// closedAddress stands for a service that is off. Without it, rpk would use another broker's default port.
const closedAddress = "127.0.0.1:0"

// isForAnotherCluster reports whether the command must not inherit an entry of the environment.
func isForAnotherCluster(entry string) bool {
	name, value, _ := strings.Cut(entry, "=")
	if slices.Contains(registryVariables, name) { // the user's own registry stays, and an outer run's does not
		return os.Getenv(adminport.RunVariable) != "" && value == os.Getenv("RPK_REGISTRY_HOSTS")
	}
	return slices.Contains(removedVariables, name) || strings.HasPrefix(name, "RPK_")
}

// childEnvironment returns this process's environment, pointed at b. Of two entries with one name,
// exec.Cmd uses the last.
func childEnvironment(b running, users []broker.User, moreBootstrapVariables []string) []string {
	environment := slices.DeleteFunc(os.Environ(), isForAnotherCluster)
	set := func(name, value string) { environment = append(environment, name+"="+value) }
	bootstrap := strings.Join(b.Addresses(), ",")
	for _, name := range slices.Concat(bootstrapVariables, moreBootstrapVariables) {
		set(name, bootstrap)
	}
	userInURL := ""
	if len(users) > 0 {
		set(connect.LoginVariable, users[0].Name+":"+users[0].Password)
		set("RPK_USER", users[0].Name)
		set("RPK_PASS", users[0].Password)
		set("RPK_SASL_MECHANISM", "SCRAM-SHA-256")
		userInURL = url.UserPassword(users[0].Name, users[0].Password).String() + "@"
	}
	first := b.Nodes()[0]
	set(adminport.RunVariable, bootstrap+"="+first.AdminAddress())
	set("RPK_ADMIN_HOSTS", cmp.Or(first.AdminAddress(), closedAddress))
	set("RPK_REGISTRY_HOSTS", cmp.Or(first.SchemaRegistryURL(), closedAddress))
	if registry := first.SchemaRegistryURL(); registry != "" {
		for _, name := range registryVariables {
			set(name, registry)
		}
		set("SLUICE_SCHEMA_REGISTRY_URL", strings.Replace(registry, "://", "://"+userInURL, 1))
	}
	if address := first.SQSAddress(); address != "" {
		// Credentials and a region would also apply to the command's other AWS services, so it keeps its own.
		set("AWS_ENDPOINT_URL_SQS", "http://"+address)
	}
	return environment
}
