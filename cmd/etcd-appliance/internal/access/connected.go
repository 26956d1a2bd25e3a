package access

import (
	"encoding/hex"
	"net/netip"
	"slices"
	"strings"
)

// ListSockets is a script that prints the input of [Connected], for two ports.
const ListSockets = `cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | awk '$4 == "01" && $2 ~ /:(%04X|%04X)$/ { sub(/:.*/, "", $3); print $3 }' | sort -u | head -n 500`

// Connected returns the addresses in the output of [ListSockets]. The kernel prints each four bytes as
// a number, and both architectures are little-endian.
func Connected(text string) (list []netip.Addr) {
	for word := range strings.FieldsSeq(text) {
		raw, _ := hex.DecodeString(word) // a short result is no address
		for four := range slices.Chunk(raw, 4) {
			slices.Reverse(four)
		}
		if address, ok := netip.AddrFromSlice(raw); ok && !address.Unmap().IsLoopback() {
			list = append(list, address.Unmap())
		}
	}
	return list
}
