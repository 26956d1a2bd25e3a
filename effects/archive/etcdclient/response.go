package etcdclient

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	grpcproto "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// largestResponse bounds the memory of a watch, because gRPC receives a message as a whole. etcd
// sends a revision in one, and up to 1,000 to a watch that is behind. Tests change it.
var largestResponse = 256 << 20

// eventsField is the number of WatchResponse.events.
const eventsField = 11

// response is a response of a watch that is decoded event by event. Decoded at once, a deletion of
// many keys takes ten times its size.
type response struct {
	pb.WatchResponse // without events. etcd sends the other fields before them

	rest  *mem.Reader // frees what it has read
	field []byte
}

// lazyCodec leaves a [response] encoded.
type lazyCodec struct{}

func (lazyCodec) Name() string { return "" } // keeps the content type

func (lazyCodec) Marshal(v any) (mem.BufferSlice, error) {
	return encoding.GetCodecV2(grpcproto.Name).Marshal(v)
}

func (lazyCodec) Unmarshal(data mem.BufferSlice, v any) error {
	r, ok := v.(*response)
	if !ok {
		return fmt.Errorf("%T is not the response of a watch", v)
	}
	r.rest = data.Reader()
	return nil
}

func (r *response) receive(stream grpc.ClientStream) error {
	err := stream.RecvMsg(r)
	if status.Code(err) == codes.ResourceExhausted && strings.Contains(err.Error(), "larger than max") {
		return fmt.Errorf("%w: more than %d MiB", archive.ErrTooLarge, largestResponse>>20)
	}
	return err
}

func (r *response) close() {
	if r.rest != nil {
		r.rest.Close()
	}
}

// next returns the next event, or nil after the last.
func (r *response) next() (*mvccpb.Event, error) {
	for r.rest.Remaining() > 0 {
		number, content, err := r.readField()
		switch {
		case err != nil:
		case number == eventsField:
			e := &mvccpb.Event{}
			if err = proto.Unmarshal(content, e); err == nil {
				return e, nil
			}
		default:
			err = proto.UnmarshalOptions{Merge: true}.Unmarshal(r.field, &r.WatchResponse)
		}
		if err != nil { // not wrapped: io.EOF is the end of a stopped server
			return nil, fmt.Errorf("decode the response of a watch: %s", err.Error())
		}
	}
	return nil, nil
}

// readField reads the next field into r.field, and returns its content if it has a length.
func (r *response) readField() (number protowire.Number, content []byte, err error) {
	r.field = r.field[:0]
	tag, err := r.readVarint()
	if err != nil {
		return 0, nil, err
	}
	number, kind := protowire.DecodeTag(tag)
	var size uint64
	switch kind {
	case protowire.VarintType:
		_, err = r.readVarint()
	case protowire.BytesType:
		size, err = r.readVarint()
	case protowire.Fixed32Type:
		size = 4
	case protowire.Fixed64Type:
		size = 8
	default:
		err = fmt.Errorf("field %d has the wire type %d", number, kind)
	}
	if err != nil {
		return 0, nil, err
	}
	if size > uint64(r.rest.Remaining()) { //nolint:gosec // not negative
		return 0, nil, io.ErrUnexpectedEOF
	}
	start, length := len(r.field), int(size) //nolint:gosec // checked above
	r.field = slices.Grow(r.field, length)[:start+length]
	_, err = io.ReadFull(r.rest, r.field[start:])
	return number, r.field[start:], err
}

func (r *response) readVarint() (uint64, error) {
	n, err := binary.ReadUvarint(r.rest)
	r.field = binary.AppendUvarint(r.field, n)
	return n, err
}
