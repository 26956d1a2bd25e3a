package archive

import "google.golang.org/protobuf/encoding/protowire"

// The fields of a record, which is an encoded mvccpb.KeyValue. Decoding it would copy its value.
const (
	keyField      protowire.Number = 1
	revisionField protowire.Number = 3
	versionField  protowire.Number = 4
	leaseField    protowire.Number = 6
)

func keyOf(record []byte) []byte { return bytesIn(record, keyField) }

// bytesIn returns a field of an encoded message; nil if it has none.
func bytesIn(message []byte, field protowire.Number) []byte {
	value, _ := protowire.ConsumeBytes(seekField(message, field))
	return value
}

// numberIn returns a field of an encoded message; 0 if it has none.
func numberIn(message []byte, field protowire.Number) int64 {
	value, _ := protowire.ConsumeVarint(seekField(message, field))
	return int64(value) //nolint:gosec // as it was written
}

// seekField returns the message from the value of a field on. Encoders write the fields in order.
func seekField(message []byte, field protowire.Number) []byte {
	for {
		number, kind, n := protowire.ConsumeTag(message)
		if n < 0 || number > field {
			return nil
		}
		if message = message[n:]; number == field {
			return message
		}
		if n = protowire.ConsumeFieldValue(number, kind, message); n < 0 {
			return nil
		}
		message = message[n:]
	}
}
