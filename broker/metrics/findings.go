package metrics

// Findings is the last result of the checks of `sluice doctor`.
type Findings struct {
	EvaluatedMs int64 // Unix milliseconds
	Counts      map[FindingKind]int
}

// FindingKind is what the findings of one series have in common.
type FindingKind struct{ Code, Severity string }

// Refusal is what the requests of one series of refusals have in common.
type Refusal struct{ Kind, ClientID, Topic, Error, Setting string }

// CertificateStore is the key store or the trust store of a listener.
type CertificateStore struct {
	Listener, Store string
	ExpiryMs        int64 // of the certificate that expires first, in Unix milliseconds
}

func (f *Findings) collect(emit *page) {
	if f == nil {
		return
	}
	emit.send(findingsEvaluated, float64(f.EvaluatedMs)/1000)
	for kind, n := range f.Counts {
		emit.send(findings, float64(n), kind.Code, kind.Severity)
	}
}
