package etcdv3

import (
	"context"
	"errors"
	"net/url"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Status returns the status of one server, which needs no quorum.
func (e *Etcd) Status(ctx context.Context, endpoint string) (effects.EtcdStatus, error) {
	var status effects.EtcdStatus
	err := e.attempt(ctx, endpoint, func(ctx context.Context, s *server) error {
		r, err := s.status(ctx)
		if err != nil {
			return err
		}
		version, err := states.ParseVersion(r.GetVersion())
		if err != nil {
			return err
		}
		s.listsThroughQuorum.Store(!version.MinorOf().Less(listsThroughQuorum))
		applied := r.GetRaftAppliedIndex()
		if applied == 0 { // before 3.4 there is only RaftIndex, which is the applied index
			applied = r.GetRaftIndex()
		}
		errs := r.GetErrors()
		if version.MinorOf().Less(reportsAlarms) && r.GetLeader() != 0 {
			errs = s.alarms(ctx)
		}
		status = effects.EtcdStatus{
			ClusterID: r.GetHeader().GetClusterId(), MemberID: r.GetHeader().GetMemberId(), Leader: r.GetLeader(),
			Learner: r.GetIsLearner(), Applied: applied, Version: version, Errors: errs,
			Trust: s.trust(), Revision: r.GetHeader().GetRevision(), Database: states.Database{Size: r.GetDbSize(), InUse: r.GetDbSizeInUse(), Quota: r.GetDbSizeQuota()},
		}
		storage, _ := states.ParseVersion(r.GetStorageVersion()) // unknown if there is an error: it is empty before 3.6, and in new data of 3.5
		status.Storage = storage.MinorOf()
		if d := r.GetDowngradeInfo(); d.GetEnabled() {
			target, err := states.ParseVersion(d.GetTargetVersion())
			if err != nil {
				return err
			}
			status.Downgrade = target.MinorOf()
		}
		return nil
	})
	return status, err
}

// Data is [effects.Peers.Data] on the client port, which needs no quorum either. But it does not answer if the server was started without one.
func (e *Etcd) Data(ctx context.Context, endpoint string, revision int64) (data effects.EtcdData, err error) {
	err = e.change(ctx, []string{endpoint}, connected, func(ctx context.Context, s *server) error { // one attempt at a read would be too short
		r, err := pb.NewMaintenanceClient(s.ActiveConnection()).HashKV(ctx, &pb.HashKVRequest{Revision: revision})
		data = effects.EtcdData{Revision: r.GetHeader().GetRevision(), Compacted: r.GetCompactRevision(), Hash: r.GetHash()}
		if status.Code(err) == codes.Unimplemented { // before 3.3
			err = effects.ErrNoHash
		}
		return err
	})
	return data, err
}

// listsThroughQuorum is the first minor that reads the member list through quorum. Older servers return
// the list that they know, however old it is (3.4 api/v3rpc/member.go).
var listsThroughQuorum = states.MinorVersion{Major: 3, Minor: 5}

// catchUp returns nil once the server has applied everything that was committed. etcd waits for that
// before it refuses a read (etcdserver/v3_server.go Range).
func (s *server) catchUp(ctx context.Context) error {
	_, err := s.Get(ctx, effects.ProbeKey)
	if errors.Is(explain(s.endpoint, err), effects.ErrUser) || errors.Is(err, rpctypes.ErrCorrupt) {
		return nil
	}
	return err
}

// Members reads the member list through quorum.
func (e *Etcd) Members(ctx context.Context, endpoints []string) (effects.EtcdMembers, error) {
	var list effects.EtcdMembers
	err := e.read(ctx, endpoints, func(ctx context.Context, s *server) error {
		if !s.listsThroughQuorum.Load() {
			if err := s.catchUp(ctx); err != nil {
				return err
			}
		}
		r, err := s.MemberList(ctx)
		if err != nil {
			return err
		}
		list.ClusterID, list.By, list.Members = r.Header.GetClusterId(), r.Header.GetMemberId(), make([]states.Member, len(r.Members))
		for i, m := range r.Members {
			list.Members[i] = member(m)
		}
		slices.SortFunc(list.Members, func(a, b states.Member) int {
			if a.ID < b.ID {
				return -1
			}
			return 1
		})
		return nil
	})
	return list, err
}

// KnownMembers returns the members with all their URLs as one server knows them, which needs no quorum.
func (e *Etcd) KnownMembers(ctx context.Context, endpoint string) (members []*pb.Member, err error) {
	err = e.attempt(ctx, endpoint, func(ctx context.Context, s *server) error {
		r, err := s.MemberList(ctx, clientv3.WithSerializable())
		if err == nil {
			members = r.Members
		}
		return err
	})
	return members, err
}

func member(m *pb.Member) states.Member {
	out := states.Member{ID: m.GetID(), Name: m.GetName(), Learner: m.GetIsLearner(), Encryption: states.EncryptionOf(m.GetPeerURLs(), m.GetClientURLs())}
	if urls := m.GetPeerURLs(); len(urls) > 0 {
		if u, err := url.Parse(urls[0]); err == nil {
			out.Address = u.Hostname()
		}
	}
	if urls := m.GetClientURLs(); len(urls) > 0 {
		out.ClientURL = urls[0]
	}
	return out
}

// AddMember adds a member. Servers before 3.4 have no learners, and add a voter instead without an error.
func (e *Etcd) AddMember(ctx context.Context, endpoints []string, peerURL string, learner bool) (uint64, error) {
	var id uint64
	err := e.change(ctx, endpoints, connected, func(ctx context.Context, s *server) error {
		add := s.MemberAdd
		if learner {
			add = s.MemberAddAsLearner
		}
		r, err := add(ctx, []string{peerURL})
		if err == nil {
			id = r.Member.GetID()
		}
		return err
	})
	return id, err
}

// UpdateMember changes the peer URL of a member.
func (e *Etcd) UpdateMember(ctx context.Context, endpoints []string, id uint64, peerURL string) error {
	return e.change(ctx, endpoints, connected, func(ctx context.Context, s *server) error {
		_, err := s.MemberUpdate(ctx, id, []string{peerURL})
		return err
	})
}

// RemoveMember removes a member.
func (e *Etcd) RemoveMember(ctx context.Context, endpoints []string, id uint64) error {
	return e.change(ctx, endpoints, connected, func(ctx context.Context, s *server) error {
		_, err := s.MemberRemove(ctx, id)
		return err
	})
}

// PromoteMember makes a learner a voter.
func (e *Etcd) PromoteMember(ctx context.Context, endpoints []string, id uint64) error {
	return e.change(ctx, endpoints, connected, func(ctx context.Context, s *server) error {
		_, err := s.MemberPromote(ctx, id)
		return err
	})
}

// MoveLeader transfers the leadership from the leader at an endpoint to another voter.
func (e *Etcd) MoveLeader(ctx context.Context, leaderEndpoint string, to uint64) error {
	return e.change(ctx, []string{leaderEndpoint}, connected, func(ctx context.Context, s *server) error {
		_, err := s.MoveLeader(ctx, to)
		return err
	})
}
