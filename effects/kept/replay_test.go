package kept

import (
	"maps"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-appliance/etcd-appliance/effects/archive"
)

// TestKeptDiff_LeavesOutWhatAlarmHasRefused compares this with real servers.
func TestReplay_LeavesOutWhatAlarmRefuses(t *testing.T) {
	put := func(key string) *pb.InternalRaftRequest {
		return &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte(key)}}
	}
	for kind, want := range map[pb.AlarmType]string{pb.AlarmType_CORRUPT: "after before", pb.AlarmType_NOSPACE: "after"} {
		r := &replay{Contents: &archive.Contents{Records: map[string][]byte{}, Deleted: map[string]int64{}}}
		for _, request := range []*pb.InternalRaftRequest{
			put("before"),
			{Alarm: &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: 1, Alarm: kind}},
			put("refused"),
			{DeleteRange: &pb.DeleteRangeRequest{Key: []byte("before")}},
			{Alarm: &pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE, MemberID: 1, Alarm: kind}},
			put("after"),
		} {
			data, err := proto.Marshal(request)
			if unknown := r.apply(data); unknown != "" || err != nil {
				t.Fatal(unknown, err)
			}
		}
		if got := strings.Join(slices.Sorted(maps.Keys(r.Records)), " "); got != want {
			t.Errorf("%s: the keys are %q, want %q", kind, got, want)
		}
	}
}
