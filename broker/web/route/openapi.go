package route

import (
	"cmp"
	"encoding"
	"encoding/json"
	"net/http"
	"path"
	"reflect"
	"strings"

	"sluice/broker/web/guard"
)

type object = map[string]any

var accessNames = map[guard.Access]string{guard.Read: "read", guard.Write: "write", guard.Destroy: "destroy"}

// OpenAPI returns the OpenAPI 3.1 description of the routes. A schema is named PACKAGE.TYPE.
func (d Dialect) OpenAPI(routes []Route) map[string]any {
	components, paths := schemas{}, map[string]object{}
	for _, route := range routes {
		template := strings.ReplaceAll(d.Prefix+route.path, "...}", "}")
		if paths[template] == nil {
			paths[template] = object{}
		}
		paths[template][strings.ToLower(route.method)] = components.operation(d, route)
	}
	return object{
		"openapi": "3.1.0", "info": object{"title": d.Title, "version": "1"},
		"paths": paths, "components": object{"schemas": components},
	}
}

// publishedPackages holds the prefixes of schema names that are not the package's name. Generated
// clients use these names, so they must stay when a type moves.
var publishedPackages = map[string]string{"route": "httpapi", "testctl": "broker"}

// schemas collects the named struct types.
type schemas map[string]object

func (s schemas) operation(d Dialect, route Route) object {
	content := func(contentType string, t reflect.Type) object { return object{contentType: object{"schema": s.of(t)}} }
	params := []object{}
	for _, p := range parametersOf(route.request) {
		params = append(params, describe(p.field, object{
			"name": p.name, "in": p.in, "required": p.in == "path", "schema": s.of(p.field.Type),
		}))
	}
	operation := object{
		"summary": route.summary, "x-access": accessNames[route.access], "parameters": params,
		"responses": object{
			"200":     object{"description": "Success", "content": content(cmp.Or(route.contentType, d.ContentType), route.response)},
			"default": object{"description": "Error", "content": content(d.ContentType, reflect.TypeOf(d.ErrorBody(http.StatusBadRequest, "")))},
		},
	}
	if route.method != http.MethodGet && len(jsonFields(route.request)) > 0 {
		operation["requestBody"] = object{"content": content(d.ContentType, route.request)}
	}
	return operation
}

func (s schemas) of(t reflect.Type) object {
	switch {
	case t == nil:
		return object{}
	case t.Implements(reflect.TypeFor[encoding.TextMarshaler]()), t.Kind() == reflect.String:
		return object{"type": "string"}
	case t.Implements(reflect.TypeFor[json.Marshaler]()), t.Kind() == reflect.Interface:
		return object{}
	case t == reflect.TypeFor[[]byte]():
		return object{"type": "string", "contentEncoding": "base64"}
	}
	switch t.Kind() {
	case reflect.Pointer:
		return s.of(t.Elem())
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.Float32, reflect.Float64:
		return object{"type": "number"}
	case reflect.Slice, reflect.Array:
		return object{"type": "array", "items": s.of(t.Elem())}
	case reflect.Map:
		return object{"type": "object", "additionalProperties": s.of(t.Elem())}
	case reflect.Struct:
		return s.reference(t)
	default:
		return object{"type": "integer"}
	}
}

// reference refers to a named struct's schema. Anonymous and generic structs are inlined.
func (s schemas) reference(t reflect.Type) object {
	if t.Name() == "" || strings.Contains(t.Name(), "[") {
		return s.ofStruct(t)
	}
	pkg := path.Base(t.PkgPath())
	name := cmp.Or(publishedPackages[pkg], pkg) + "." + t.Name()
	if _, known := s[name]; !known {
		s[name] = nil // ends the recursion of a type that contains itself
		s[name] = s.ofStruct(t)
	}
	return object{"$ref": "#/components/schemas/" + name}
}

func (s schemas) ofStruct(t reflect.Type) object {
	properties, required := object{}, []string{}
	for _, field := range jsonFields(t) {
		name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
		name = cmp.Or(name, field.Name)
		schema := s.of(field.Type)
		if strings.Contains(options, "string") {
			schema = object{"type": "string"}
		}
		if !strings.Contains(options, "omit") {
			required = append(required, name)
			if field.Type.Kind() == reflect.Pointer {
				schema = object{"anyOf": []object{schema, {"type": "null"}}}
			}
		}
		properties[name] = describe(field, schema)
	}
	return object{"type": "object", "properties": properties, "required": required}
}

func jsonFields(t reflect.Type) (fields []reflect.StructField) {
	for _, field := range reflect.VisibleFields(t) {
		if field.IsExported() && !field.Anonymous && field.Tag.Get("json") != "-" {
			fields = append(fields, field)
		}
	}
	return fields
}

func describe(field reflect.StructField, o object) object {
	if doc := field.Tag.Get("doc"); doc != "" {
		o["description"] = doc
	}
	return o
}
