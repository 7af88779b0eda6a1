package main

import (
	"net/url"
	"os"
	"slices"
	"strings"

	"sluice/broker"
	"sluice/cmd/sluice/internal/cli/connect"
)

// The variables of the command of `sluice run`. Quarkus and Micronaut read those that begin with KAFKA_.
var (
	bootstrapVariables = []string{"KAFKA_BOOTSTRAP_SERVERS", "SPRING_KAFKA_BOOTSTRAP_SERVERS", "SLUICE_BOOTSTRAP"}
	registryVariables  = []string{"SCHEMA_REGISTRY_URL", "KAFKA_SCHEMA_REGISTRY_URL", "SPRING_KAFKA_PROPERTIES_SCHEMA_REGISTRY_URL"}

	// removedVariables would give sluice commands the cluster or the login of the user, or of an outer run.
	removedVariables = []string{"SLUICE_CONTEXT", connect.LoginVariable, "SLUICE_SCHEMA_REGISTRY_URL", "SLUICE_SCHEMA_REGISTRY_TOKEN"}
)

// childEnvironment returns this process's environment, pointed at b. Of two entries with one name,
// exec.Cmd uses the last.
func childEnvironment(b running, users []broker.User, moreBootstrapVariables []string) []string {
	environment := slices.DeleteFunc(os.Environ(), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return slices.Contains(removedVariables, name)
	})
	set := func(name, value string) { environment = append(environment, name+"="+value) }
	for _, name := range slices.Concat(bootstrapVariables, moreBootstrapVariables) {
		set(name, strings.Join(b.Addresses(), ","))
	}
	userInURL := ""
	if len(users) > 0 {
		set(connect.LoginVariable, users[0].Name+":"+users[0].Password)
		userInURL = url.UserPassword(users[0].Name, users[0].Password).String() + "@"
	}
	first := b.Nodes()[0]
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
