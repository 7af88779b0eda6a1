package listener

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// ReplaceClients returns the value of listeners with the client listeners replaced by one plaintext
// listener on address. setting returns the configured text of a key. It refuses to drop a SASL
// listener, which would open the broker to anonymous clients.
func ReplaceClients(setting func(key string) string, address string) (string, error) {
	names := func(key string) []string {
		return strings.Split(strings.ToUpper(strings.Join(strings.Fields(setting(key)), "")), ",")
	}
	protocols := map[string]string{}
	for _, pair := range names("listener.security.protocol.map") {
		name, protocol, _ := strings.Cut(pair, ":")
		protocols[name] = protocol
	}
	listeners := []string{"PLAINTEXT://" + address}
	for configured := range strings.SplitSeq(setting("listeners"), ",") {
		configured = strings.TrimSpace(configured)
		switch name, _, _ := strings.Cut(strings.ToUpper(configured), "://"); {
		case name != "" && slices.Contains(names("controller.listener.names"), name):
			listeners = append(listeners, configured)
		case strings.HasPrefix(cmp.Or(protocols[name], name), "SASL_"):
			return "", fmt.Errorf("--listen would replace the SASL listener %s with one that needs no login: use --set listeners=... instead", name)
		}
	}
	return strings.Join(listeners, ","), nil
}
