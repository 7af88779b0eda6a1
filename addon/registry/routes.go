package registry

import (
	"net/http"
	"net/url"
	"strings"

	"sluice/addon/registry/catalog"
)

// A handler returns the response's body, to be encoded as JSON unless it is a streamer.
type handler func(*call) (any, error)

// routes is the only list of the API's routes. The first that matches serves a request.
var routes = []struct {
	method, path string
	handle       handler
}{
	{"GET", "/", (*call).root},
	{"POST", "/", (*call).root},
	{"GET", "/v1/metadata/id", (*call).clusterID},
	{"GET", "/v1/metadata/version", (*call).serverVersion},
	{"GET", "/v1/metadata/deployment", (*call).deployment},
	{"GET", "/associations/resources/{resource}", (*call).noAssociations},
	{"GET", "/associations/resources/{namespace}/{resource}", (*call).noAssociations},
	{"GET", "/associations/subjects/{subject}", (*call).noAssociations},

	{"GET", "/schemas", (*call).listSchemas},
	{"GET", "/schemas/types", (*call).listTypes},
	{"GET", "/schemas/ids/{id}", (*call).getByID},
	{"GET", "/schemas/ids/{id}/schema", (*call).getTextByID},
	{"GET", "/schemas/ids/{id}/subjects", (*call).listSubjectsOfID},
	{"GET", "/schemas/ids/{id}/versions", (*call).listVersionsOfID},
	{"GET", "/schemas/guids/{guid}", (*call).getByGUID},
	{"GET", "/schemas/guids/{guid}/ids", (*call).listIDsOfGUID},

	{"GET", "/subjects", (*call).listSubjects},
	{"POST", "/subjects/{subject}", (*call).lookUp},
	{"DELETE", "/subjects/{subject}", (*call).deleteSubject},
	{"GET", "/subjects/{subject}/metadata", (*call).getByMetadata},
	{"GET", "/subjects/{subject}/versions", (*call).listVersions},
	{"POST", "/subjects/{subject}/versions", (*call).register},
	{"GET", "/subjects/{subject}/versions/{version}", (*call).getVersion},
	{"DELETE", "/subjects/{subject}/versions/{version}", (*call).deleteVersion},
	{"GET", "/subjects/{subject}/versions/{version}/schema", (*call).getText},
	{"GET", "/subjects/{subject}/versions/{version}/referencedby", (*call).listReferrers},
	{"POST", "/subjects/{subject}/versions/{version}/tags", (*call).changeTags},

	{"POST", "/compatibility/subjects/{subject}/versions", (*call).checkCompatibility},
	{"POST", "/compatibility/subjects/{subject}/versions/{version}", (*call).checkCompatibility},

	{"GET", "/config", (*call).getConfig},
	{"PUT", "/config", (*call).updateConfig},
	{"DELETE", "/config", (*call).deleteConfig},
	{"GET", "/config/{subject}", (*call).getConfig},
	{"PUT", "/config/{subject}", (*call).updateConfig},
	{"DELETE", "/config/{subject}", (*call).deleteConfig},

	{"GET", "/mode", (*call).getMode},
	{"PUT", "/mode", (*call).setMode},
	{"DELETE", "/mode", (*call).deleteMode},
	{"GET", "/mode/{subject}", (*call).getMode},
	{"PUT", "/mode/{subject}", (*call).setMode},
	{"DELETE", "/mode/{subject}", (*call).deleteMode},

	{"GET", "/contexts", (*call).listContexts},
	{"DELETE", "/contexts/{context}", (*call).deleteContext},

	{"GET", "/sluice/settings", (*call).listScopesWithSettings},
}

// route finds the handler of a request, and sets the call's context and path values. It does not use
// http.ServeMux, which redirects a path with an extra slash or a subject named "..", and writes its
// errors as text.
func (c *call) route() (handler, error) {
	segments := splitPath(c.request.URL.EscapedPath())
	for i, escaped := range segments {
		var err error
		segments[i], err = url.PathUnescape(escaped)
		if err != nil {
			return nil, statusError(http.StatusBadRequest)
		}
	}
	if len(segments) > 2 && segments[0] == "contexts" { // a base URL that confines a client to a context
		c.context = contextNamed(segments[1])
		c.confined = true
		segments = segments[2:]
	}
	method, status := c.request.Method, http.StatusNotFound
	if method == http.MethodHead {
		method = http.MethodGet
	}
	for _, r := range routes {
		values, matches := matchPath(r.path, segments)
		if matches && r.method == method {
			c.path = values
			return r.handle, nil
		}
		if matches {
			status = http.StatusMethodNotAllowed
		}
	}
	return nil, statusError(status)
}

func splitPath(path string) []string {
	return strings.FieldsFunc(path, func(r rune) bool { return r == '/' })
}

func matchPath(pattern string, segments []string) (values map[string]string, matches bool) {
	wanted := splitPath(pattern)
	if len(wanted) != len(segments) {
		return nil, false
	}
	values = map[string]string{}
	for i, w := range wanted {
		if strings.HasPrefix(w, "{") {
			values[strings.Trim(w, "{}")] = segments[i]
		} else if w != segments[i] {
			return nil, false
		}
	}
	return values, true
}

// contextNamed accepts a context as "c", ".c" or ":.c:".
func contextNamed(name string) string {
	return catalog.ContextOf(":." + strings.TrimPrefix(strings.Trim(name, ":"), ".") + ":")
}
