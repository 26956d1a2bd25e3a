package states

// With TLS, etcd serves gRPC through Go's HTTP server, at half the speed of gRPC's own, unless HTTP
// has a port of its own: docs/decisions/0024-two-client-ports.md.

// HTTPPortOf returns the port for HTTP clients that belongs to a client port: 2383 for 2379.
func HTTPPortOf(clientPort int) int { return clientPort + 4 }

// FirstSeparable is the first minor version whose ports are separated.
var FirstSeparable = MinorVersion{3, 5}

// portsMark follows the time in the token of a cluster that has never served HTTP on its client
// port. Each cluster that replaces it inherits the mark, because its clients are the same.
const portsMark = "-ports_2"
