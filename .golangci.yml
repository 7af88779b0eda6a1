# An explicit list: each linter is here for a fault that it has found in code like this. Style is gofmt's; layering is internal/lint's.
version: "2"
linters:
  default: none
  enable:
    - errcheck      # an error dropped is data lost
    - errorlint     # wrapped errors are compared with errors.Is and errors.As
    - govet
    - ineffassign
    - staticcheck
    - unused        # no dead code
    - bodyclose
    - copyloopvar
    - durationcheck # two durations multiplied
    - makezero      # append to a slice made with a length
    - nilerr        # returning nil where an error was seen
    - unconvert
    - wastedassign
  settings:
    errcheck:
      exclude-functions:              # nothing is lost when these fail
        - (io.Closer).Close           # of what was only read, or has been flushed before
        - (*os.File).Close
        - (net.Conn).Close
        - (net.Listener).Close
        - (*net/http.Server).Close
        - (sluice/storage/vfs.File).Close
        - (net.Conn).SetReadDeadline  # a connection that cannot be timed is closed
        - (net.Conn).SetWriteDeadline
        - (*net.conn).SetReadBuffer
        - (*net.conn).SetWriteBuffer
        - (*net.conn).Close
        - (*crypto/tls.Conn).Close
        - (*encoding/json.Encoder).Encode # to an HTTP client that has gone
        - fmt.Fprintf                 # to a terminal or a buffer
        - fmt.Fprintln
        - fmt.Fprint
    errorlint:
      comparison: false # of errors that the same package has just made, not wrapped
      asserts: false
    staticcheck:
      checks: ["SA*", "S1*"] # faults and simplifications; form is docs/develop/style.md's
  exclusions:
    rules:
      - path: _test\.go
        linters: [errcheck, errorlint]
formatters:
  enable: [gofmt]
