package metrics

import (
	"context"
	"net/http"
	"slices"
)

// publicLabels have values that no user of the cluster has chosen. A caller who may not learn names gets
// each metric summed over its other labels, so a new label is hidden until it is listed here.
var publicLabels = []string{
	"api", "code", "coordinator", "error", "kind", "level", "listener", "log_dir", "node", "operation", "phase", "port", "quota",
	"reason", "role", "service", "setting", "share", "state", "status", "store", "subject", "type", "version",
}

type hidesNamesKey struct{}

// WithoutNames returns a request to which Broker.Handler responds without the names of topics, groups,
// mirrors, users and clients.
func WithoutNames(r *http.Request) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), hidesNamesKey{}, true))
}

func hidesNames(r *http.Request) bool { return r.Context().Value(hidesNamesKey{}) != nil }

// hideNames must precede the first series.
func (p *page) hideNames() {
	for row := range p.families {
		f := &p.families[row]
		for _, name := range table[row].Labels {
			if !slices.Contains(publicLabels, name) {
				f.sheet.sumOver(name)
				f.hidesNames = true
			}
		}
	}
	for i := range p.tallies {
		p.tallies[i].dropped = len(p.tallies[i].drops)
	}
}
