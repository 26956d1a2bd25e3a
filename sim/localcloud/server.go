// Package localcloud serves awsfake over real HTTP and DNS on loopback. It is the
// AWS of the demo and of the end-to-end tests, and works with the aws command line.
//
// One endpoint serves EC2, Auto Scaling, Route53, S3, KMS, STS, IAM, CloudWatch, SNS,
// CloudFormation, Systems Manager, Service Quotas and Free Tier. The credential scope
// in the signature of a request selects the service, and the access key ID is the
// name of the caller. Every instance has its own loopback address with a metadata
// service. A Launcher starts the processes of the instances.
//
// Only STS checks signatures: bind it to loopback only.
package localcloud

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	route53types "github.com/aws/aws-sdk-go-v2/service/route53/types"
	"github.com/miekg/dns"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/stack"
)

// Options configure a Server; the zero value is usable.
type Options struct {
	// Cloud configures the fake account. The server sets Now, NewAddress, OnRunning
	// and OnTerminate itself.
	Cloud awsfake.Options
	// Listen is the loopback address of the API; default: port 0 on the cloud's own
	// block.
	Listen string
	// DNS is the address of the name server, for UDP and TCP; default: port 0 on the
	// cloud's own block.
	DNS string
	// Block is the loopback block for the instances, such as "127.16.0"; default: a
	// free one.
	Block string
	// Network is for instances that are machines with their own addresses. Without it instances are processes on loopback.
	Network *Network
	// Latency makes requests take as long as on AWS. Cloud.Seed determines how long each one takes.
	Latency bool
	// Launcher runs the instances; nil runs nothing.
	Launcher Launcher
	// Warn is called with errors that no call returns; default: they are ignored.
	Warn func(error)
}

// Launcher runs what belongs to an instance. Calls come one at a time. With Options.Network only the calls for the same instance do, so
// that no instance waits until another has shut down.
type Launcher interface {
	// Launch starts the processes of an instance: after its launch, a start or a
	// reboot.
	Launch(Instance) error
	// Kill ends all of them by force, and returns when they have ended.
	// Instance.State is the reason: shutting-down, stopping, or running for a
	// reboot.
	Kill(Instance)
}

// Instance is an instance as its Launcher sees it.
type Instance struct {
	awsfake.Instance
	IMDS string   // URL of its metadata service
	Env  []string // environment that connects its processes to this cloud, and marks them
}

// Server is a running local cloud.
type Server struct {
	opt   Options
	block *block // nil with Options.Network
	api   *http.Server
	url   string
	dns   *nameServer
	// machines is the metadata service of all machines; nil without Options.Network.
	machines *http.Server

	mu         sync.Mutex // guards the next seven
	cloud      *awsfake.Cloud
	monitoring map[string]*monitoring // by region
	signals    map[string]string      // by stack
	activities []*activity            // the oldest first
	zoneVPCs   map[string]route53types.VPC
	account    Account
	topics     map[string]*topic

	wake chan struct{} // the cloud has changed, and so may its next event
	work *work         // launches and kills, in order
	stop context.CancelFunc
	done sync.WaitGroup

	metadata  metadataServices
	kms       keyManagement
	stacks    *stack.Service
	commands  runCommand
	outages   sync.Map // Outage by service
	latencies latencies
	missing   missingNames
	recording recording
}

// New starts a local cloud. It accepts connections when New returns.
func New(o Options) (*Server, error) {
	ctx, stop := context.WithCancel(context.Background())
	s := &Server{opt: o, wake: make(chan struct{}, 1), work: newWork(o.Network != nil), stop: stop}
	s.monitoring, s.signals = map[string]*monitoring{}, map[string]string{}
	s.topics = map[string]*topic{}
	s.missing.answers = map[dns.Question]cachedAnswer{}
	s.opt.Cloud.Now, s.zoneVPCs = time.Now, map[string]route53types.VPC{}
	s.stacks = &stack.Service{Context: ctx, Drop: s.drop, IsSignaled: func(name string) bool { return s.Signal(name) == "SUCCESS" }}
	if o.Cloud.Fault != nil {
		s.opt.Cloud.Fault = s.recordLaunches(o.Cloud.Fault)
	}
	if o.Network == nil {
		b, err := reserveBlock(o.Block)
		if err != nil {
			stop()
			return nil, err
		}
		s.block, s.opt.Cloud.NewAddress = b, b.next
	}
	s.opt.Cloud.OnRunning = func(i awsfake.Instance) {
		s.recordLaunch(i)
		s.work.put(i.ID, func() { s.boot(i) })
	}
	s.opt.Cloud.OnTerminate = func(i awsfake.Instance) {
		s.recordTermination(i)
		s.work.put(i.ID, func() { s.halt(i) })
	}
	s.cloud = awsfake.New(s.opt.Cloud)
	if err := s.listen(); err != nil {
		stop()
		s.release()
		return nil, err
	}
	s.done.Go(func() { s.tick(ctx) })
	return s, nil
}

func (s *Server) release() {
	if s.block != nil {
		s.block.release()
	}
}

// listen opens the API's and the name server's sockets.
func (s *Server) listen() error {
	api, names, listen := s.opt.Listen, s.opt.DNS, listenLoopback
	if s.opt.Network != nil {
		listen = listenIsolated
	} else {
		api, names = cmp.Or(api, s.block.address(1)+":0"), cmp.Or(names, s.block.address(2)+":0")
	}
	l, err := listen(api)
	if err != nil {
		return err
	}
	if s.dns, err = newNameServer(names, listen, s.answerTo); err != nil {
		l.Close()
		return err
	}
	if s.opt.Network != nil {
		if err = s.serveMachines(listen); err != nil {
			return errors.Join(err, l.Close(), s.dns.close())
		}
	}
	s.url = "http://" + l.Addr().String()
	s.stacks.AWS = aws.Config{Region: s.cloud.Region(), BaseEndpoint: &s.url, Credentials: credentials.NewStaticCredentialsProvider(Harness, awsfake.SecretKey, "")}
	s.api = &http.Server{Handler: s.Handler(), ReadHeaderTimeout: 10 * time.Second}
	s.done.Go(func() { s.serve(s.api, l) })
	return nil
}

// serve serves until the server is closed.
func (s *Server) serve(server *http.Server, l net.Listener) {
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		s.warn(err)
	}
}

// URL returns the endpoint, for AWS_ENDPOINT_URL.
func (s *Server) URL() string { return s.url }

// DNS returns host and port of the name server, the same for UDP and TCP.
func (s *Server) DNS() string { return s.dns.address }

// Do runs f with exclusive access to the cloud. f must not call the Server.
func (s *Server) Do(f func(*awsfake.Cloud)) {
	s.mu.Lock()
	defer s.mu.Unlock() // also if f panics, which net/http recovers
	f(s.cloud)
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// tick advances the cloud whenever an event is due.
func (s *Server) tick(ctx context.Context) {
	for {
		wait := time.Hour
		s.mu.Lock()
		s.cloud.Advance()
		if at, ok := s.cloud.NextEvent(); ok {
			wait = time.Until(at)
		}
		s.mu.Unlock()
		timer := time.NewTimer(wait)
		select {
		case <-ctx.Done():
			timer.Stop()
			return
		case <-s.wake:
			timer.Stop()
		case <-timer.C:
		}
	}
}

// boot starts the metadata service of an instance, and then its processes.
func (s *Server) boot(i awsfake.Instance) {
	m, err := s.serveMetadata(i)
	if err != nil {
		s.warn(fmt.Errorf("metadata service of %s: %w", i.ID, err))
		return
	}
	s.metadata.put(i.ID, m)
	if s.opt.Launcher == nil {
		return
	}
	if err := s.opt.Launcher.Launch(s.instance(i)); err != nil {
		s.warn(fmt.Errorf("launch %s: %w", i.ID, err))
	}
}

// halt ends an instance's processes, then its metadata service.
func (s *Server) halt(i awsfake.Instance) {
	if s.opt.Launcher != nil {
		s.opt.Launcher.Kill(s.instance(i))
	}
	if m := s.metadata.get(i.ID); m != nil {
		m.close()
		s.metadata.put(i.ID, nil)
	}
}

func (s *Server) instance(i awsfake.Instance) Instance {
	imds := ""
	if m := s.metadata.get(i.ID); m != nil {
		imds = m.url
	}
	return Instance{Instance: i, IMDS: imds, Env: s.envIn(i.Region(), i.ID, imds)}
}

func (s *Server) warn(err error) {
	if s.opt.Warn != nil {
		s.opt.Warn(err)
	}
}

// Close kills the processes of all instances and closes all sockets. It returns
// when that is done.
func (s *Server) Close() error {
	s.stop()
	err := errors.Join(s.api.Close(), s.dns.close())
	if s.machines != nil {
		err = errors.Join(err, s.machines.Close())
	}
	var left []awsfake.Instance
	s.Do(func(c *awsfake.Cloud) { left = c.Instances() })
	for _, i := range left {
		s.work.put(i.ID, func() { s.halt(i) })
	}
	s.work.close()
	s.done.Wait()
	s.release()
	return err
}

// listenLoopback only listens on loopback, because the cloud has no passwords.
func listenLoopback(address string) (net.Listener, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	if ip := net.ParseIP(host); ip == nil || !ip.IsLoopback() {
		return nil, fmt.Errorf("%s is not a loopback address", address)
	}
	return net.Listen("tcp", address)
}
