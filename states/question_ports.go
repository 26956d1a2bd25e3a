package states

import "strings"

// separatesPorts reports whether a server that starts now serves only gRPC on its client port. If
// that is unknown, the server also serves HTTP there, which locks out no client.
func (t *turn) separatesPorts() bool {
	switch c := &t.Claim; {
	case t.HTTPPort == 0:
		return false
	case t.SeparatePorts != Unknown:
		return t.SeparatePorts == Yes
	case c.Known == Yes && c.Exists == Yes && c.Foreign == "":
		return strings.Contains(c.Record.Token, portsMark)
	}
	return t.Disk.SeparatesPorts
}

// firstPortsMark returns the mark for a first cluster that can have no HTTP client yet. An earlier
// cluster's clients could use the client port, and so could those of one that starts without TLS.
func (t *turn) firstPortsMark() string {
	isFirst := t.Claim.Exists == No && t.Earlier.Own == 0 && !t.Earlier.HasRemains
	canSeparate := t.HTTPPort != 0 && !t.Wanted.Less(FirstSeparable) && !t.newEncryption(t.Wanted).PlainClients()
	if isFirst && canSeparate && t.SeparatePorts != No {
		return portsMark
	}
	return ""
}
