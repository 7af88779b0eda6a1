package route

import (
	"bytes"
	"encoding"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"strconv"

	"sluice/broker/web"
	"sluice/internal/strictjson"
)

// decodeBody treats an empty body as an empty object. It ignores Content-Type, so `curl -d` works;
// the guard's Origin check is what stops forms on other sites.
func decodeBody(r *http.Request, request any) error {
	body, err := web.ReadJSON(r)
	if err != nil || len(bytes.TrimSpace(body)) == 0 {
		return err
	}
	if err := strictjson.Unmarshal(body, request); err != nil {
		return web.Errorf(http.StatusBadRequest, "request body: %w", err)
	}
	return nil
}

// A parameter is a request field that comes from the URL.
type parameter struct {
	name, in string // in is "path" or "query"
	field    reflect.StructField
}

type parameters []parameter

func parametersOf(request reflect.Type) (params parameters) {
	for _, field := range reflect.VisibleFields(request) {
		for _, in := range []string{"path", "query"} {
			if name := field.Tag.Get(in); name != "" {
				params = append(params, parameter{name, in, field})
			}
		}
	}
	return params
}

func (params parameters) decode(r *http.Request, request any) error {
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return web.Errorf(http.StatusBadRequest, "query: %w", err)
	}
	for _, p := range params {
		values := []string{r.PathValue(p.name)}
		if p.in == "query" {
			values = query[p.name]
			delete(query, p.name)
		}
		if len(values) > 1 && p.field.Type.Kind() != reflect.Slice {
			return web.Errorf(http.StatusBadRequest, "parameter %s is repeated", p.name)
		}
		for _, text := range values {
			if err := parse(reflect.ValueOf(request).Elem().FieldByIndex(p.field.Index), text); err != nil {
				return web.Errorf(http.StatusBadRequest, "parameter %s: %w", p.name, err)
			}
		}
	}
	for name := range query {
		return web.Errorf(http.StatusBadRequest, "unknown parameter %q", name)
	}
	return nil
}

// parse sets v from text or, if v is a slice, appends to it.
func parse(v reflect.Value, text string) error {
	if u, ok := v.Addr().Interface().(encoding.TextUnmarshaler); ok {
		return u.UnmarshalText([]byte(text))
	}
	switch kind := v.Kind(); {
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return parse(v.Elem(), text)
	case kind == reflect.Slice:
		v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
		return parse(v.Index(v.Len()-1), text)
	case kind == reflect.String:
		v.SetString(text)
	case kind == reflect.Bool:
		b, err := strconv.ParseBool(text)
		if err != nil {
			return fmt.Errorf("want true or false, got %q", text)
		}
		v.SetBool(b)
	case v.CanInt():
		n, err := strconv.ParseInt(text, 10, v.Type().Bits())
		if err != nil {
			return fmt.Errorf("want a %d-bit integer, got %q", v.Type().Bits(), text)
		}
		v.SetInt(n)
	default:
		return fmt.Errorf("unsupported parameter type %s", v.Type())
	}
	return nil
}
