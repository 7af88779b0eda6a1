// Package adminport is the client of a Sluice node's admin port. It uses no proxy and follows no
// redirect, so credentials reach only the named address. Each request has its own connection.
package adminport

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
)

// maxTextBytes limits what is read of an error, or of a response to Ask.
const maxTextBytes = 4 << 10

// Client sends requests to one admin port.
type Client struct {
	// Address is HOST:PORT, with an optional http:// or https:// that overrides Security.TLS.
	Address  string
	Security connect.Security
	Timeout  time.Duration // of Ask
}

// Ask is Client.Ask without credentials.
func Ask(ctx context.Context, method, address, path string, timeout time.Duration) (string, error) {
	return (&Client{Address: address, Timeout: timeout}).Ask(ctx, method, path)
}

// Ask sends a request without a body and returns the start of the response as text.
func (c *Client) Ask(ctx context.Context, method, path string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	response, err := c.Do(ctx, method, path, nil)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }() // only read
	return readText(response)
}

// Do sends a request, bounded only by ctx. The caller closes the response's body. A status other
// than 2xx is an error with the node's reason; no response is exit.Unreachable.
func (c *Client) Do(ctx context.Context, method, path string, body io.Reader) (*http.Response, error) {
	request, err := c.newRequest(ctx, method, path, body)
	if err != nil {
		return nil, err
	}
	secure, err := c.Security.TLSConfig()
	if err != nil {
		return nil, err
	}
	// No proxy and no redirects: credentials go only to the named address.
	response, err := (&http.Transport{DisableKeepAlives: true, TLSClientConfig: secure}).RoundTrip(request)
	switch {
	case errors.Is(err, io.EOF):
		return nil, exit.With(exit.Unreachable, fmt.Errorf("%s closed the HTTP connection: is it a Kafka listener? The broker logs its admin port when it is ready", c.Address))
	case err != nil:
		return nil, exit.With(exit.Unreachable, fmt.Errorf("the admin port is unreachable: %s: %w", request.URL, err))
	case response.StatusCode >= http.StatusMultipleChoices:
		return nil, c.refusal(request, response)
	}
	return response, nil
}

// endpoint splits the address, which may be invalid.
func (c *Client) endpoint() (scheme, hostPort string) {
	address := strings.TrimSuffix(c.Address, "/")
	if scheme, hostPort, explicit := strings.Cut(address, "://"); explicit {
		return scheme, hostPort
	}
	if c.Security.TLS {
		return "https", address
	}
	return "http", address
}

// WarnOfPassword warns if requests will carry a SCRAM password to another host without TLS. Its user
// expects that it never travels, but the port has only Basic authentication.
func (c *Client) WarnOfPassword(w io.Writer) {
	scheme, hostPort := c.endpoint()
	host, _, _ := net.SplitHostPort(hostPort) // newRequest reports an error
	local := host == "localhost" || net.ParseIP(host).IsLoopback()
	if scheme == "http" && !local && c.sendsLogin(scheme) && strings.HasPrefix(c.Security.Mechanism, "SCRAM-") {
		fmt.Fprintf(w, "sluice: the admin port has no SCRAM, so the password goes to %s unencrypted; use TLS, or run the command on that host\n", hostPort) //nolint:errcheck // a warning
	}
}

// sendsLogin withholds the credentials that are meant for encrypted connections from a plain one, and
// the secret of a delegation token, which the port does not accept.
func (c *Client) sendsLogin(scheme string) bool {
	return !c.Security.DelegationToken && (scheme == "https" || !c.Security.TLS)
}

func (c *Client) newRequest(ctx context.Context, method, path string, body io.Reader) (*http.Request, error) {
	scheme, hostPort := c.endpoint()
	request, err := http.NewRequestWithContext(ctx, method, scheme+"://"+hostPort+path, body)
	if _, port, splitErr := net.SplitHostPort(hostPort); err != nil || splitErr != nil || port == "" || scheme != "http" && scheme != "https" {
		return nil, exit.Usagef("--admin %s: want HOST:PORT", c.Address)
	}
	if !c.sendsLogin(scheme) {
		return request, nil
	}
	return request, c.Security.Authorize(request)
}

// withoutLogin returns a client that sends no password or token.
func (c *Client) withoutLogin() *Client {
	anonymous := *c
	anonymous.Security.Mechanism = ""
	return &anonymous
}

func (c *Client) refusal(request *http.Request, response *http.Response) error {
	defer func() { _ = response.Body.Close() }() // only read
	text, err := readText(response)
	if err != nil {
		return err
	}
	var problem struct{ Error string }
	if json.Unmarshal([]byte(text), &problem) == nil {
		text = cmp.Or(problem.Error, text)
	}
	anonymous := response.StatusCode == http.StatusUnauthorized && request.Header.Get("Authorization") == ""
	if anonymous && c.Security.Mechanism == "GSSAPI" {
		text += " (the admin port has no Kerberos: use a password, an access token or a certificate)"
	} else if anonymous {
		text += " (see --sasl-user, --sasl-token-file and --tls-cert)"
	}
	err = fmt.Errorf("%s says: %s", c.Address, text)
	if response.StatusCode == http.StatusNotFound && problem.Error != "" {
		return exit.With(exit.NotFound, err)
	}
	return err
}

func readText(response *http.Response) (string, error) {
	body, err := io.ReadAll(io.LimitReader(response.Body, maxTextBytes))
	if err != nil {
		return "", exit.With(exit.Unreachable, fmt.Errorf("cannot read the admin port's response: %w", err))
	}
	return strings.TrimSpace(string(body)), nil
}
