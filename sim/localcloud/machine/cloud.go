package machine

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/pki"
)

// Options configure a Cloud. All are required except Warn and Previous.
type Options struct {
	Dir     string // directory for disks, from Isolate
	Base    string // directory that base.sh has created
	Files   string // directory with additional files for the machines
	Archive string // release archive, served as ArchiveURL; the deb is beside it
	// Previous is the daemon of the release before, served as PreviousURL. It may be missing.
	Previous string
	Warn     func(error)
}

// URLs for machines.
const (
	ArchiveURL  = "https://" + archiveHost + "/etcd-appliance.tar.gz"
	PackageURL  = "https://" + archiveHost + "/etcd-appliance.deb"
	PreviousURL = "https://" + archiveHost + "/previous"
)

// Regions are the supported regions.
var Regions = []string{"eu-central-1", "eu-west-1", "eu-north-1"}

const archiveHost = "archive.example.org"

// Cloud is a local cloud whose instances are machines.
type Cloud struct {
	*localcloud.Server
	options Options
	base    []string // layers of the root disks, the uppermost first
	disks   *disks
	stop    context.CancelFunc

	denied, called sync.Map // sets of [pair]: by group, and by caller

	launched sync.Map // the instances between Launch and the end of Kill

	rebootsMu sync.Mutex     // not mu, because requests are counted under the server's lock
	reboots   map[string]int // by instance

	mu       sync.Mutex
	machines map[string]*Machine
	diskless map[string]bool     // groups that launch machines without a volume
	volumes  map[string][]string // by group: files of volumes for its next machines
	images   map[string]string   // by group: layer of the machine image for its next machines
}

// Start starts the network and the cloud, in the namespaces of Isolate.
func Start(o Options) (*Cloud, error) {
	if err := createNetwork(); err != nil {
		return nil, err
	}
	c := &Cloud{
		options: o, reboots: map[string]int{}, machines: map[string]*Machine{},
		diskless: map[string]bool{}, volumes: map[string][]string{}, images: map[string]string{},
	}
	certificate, err := c.prepareBase()
	if err != nil {
		return nil, err
	}
	if c.disks, err = newDisks(c); err != nil {
		return nil, err
	}
	c.Server, err = localcloud.New(localcloud.Options{
		Listen: apiAddress + ":80", DNS: dnsAddress + ":53", Latency: true, Launcher: c, Warn: o.Warn,
		Network: &localcloud.Network{Metadata: metadataAddress + ":80", Hosts: map[string]string{".amazonaws.com": apiAddress, archiveHost: apiAddress}},
		Cloud:   awsfake.Options{LaunchDelay: time.Second, ShutdownDelay: 20 * time.Second, IsOn: c.isOn, Fault: c.authorize, Disks: c.disks},
	})
	if err != nil {
		return nil, err
	}
	l, err := net.Listen("tcp", apiAddress+":443")
	if err != nil {
		return nil, err
	}
	server := &http.Server{Handler: c.web(), TLSConfig: &tls.Config{Certificates: []tls.Certificate{certificate}}, ReadHeaderTimeout: 10 * time.Second}
	go func() { _ = server.ServeTLS(l, "", "") }()
	ctx, stop := context.WithCancel(context.Background())
	c.stop = stop
	go c.watchFirewalls(ctx)
	go c.disks.serve(ctx)
	return c, nil
}

// web serves the archive, and the API with the host names of AWS, because machines have no variable that points to this cloud.
func (c *Cloud) web() http.Handler {
	api := c.Handler()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch "https://" + r.Host + r.URL.Path {
		case ArchiveURL:
			http.ServeFile(w, r, c.options.Archive)
		case PackageURL:
			http.ServeFile(w, r, strings.TrimSuffix(c.options.Archive, ".tar.gz")+".deb")
		case PreviousURL:
			http.ServeFile(w, r, c.options.Previous)
		default:
			api.ServeHTTP(w, r)
		}
	})
}

// prepareBase adds a layer for this run over the base: with the name server, and with a certificate authority that machines trust.
func (c *Cloud) prepareBase() (certificate tls.Certificate, err error) {
	files := filepath.Join(c.options.Dir, "files")
	if err := run("cp", "--recursive", "--no-preserve=ownership", c.options.Files, files); err != nil {
		return certificate, err
	}
	c.base = []string{files, c.options.Base}
	ca, err := pki.New("machines")
	if err != nil {
		return certificate, err
	}
	root, err := ca.Write(c.options.Dir, "ca")
	if err != nil {
		return certificate, err
	}
	names := []string{archiveHost, "*.amazonaws.com"}
	for _, region := range Regions {
		names = append(names, "*."+region+".amazonaws.com", "*.s3."+region+".amazonaws.com")
	}
	cert, key, err := ca.Issue(c.options.Dir, "server", pki.Certificate{Name: "local cloud", DNSNames: names})
	if err != nil {
		return certificate, err
	}
	const bundle = "etc/ssl/certs/ca-certificates.crt"
	trusted, err := os.ReadFile(filepath.Join(c.options.Base, bundle))
	if err != nil {
		return certificate, fmt.Errorf("no base for the machines, make machine-test creates it: %w", err)
	}
	own, err := os.ReadFile(root)
	if err != nil {
		return certificate, err
	}
	if err := errors.Join(
		os.MkdirAll(filepath.Dir(filepath.Join(files, bundle)), 0o755),
		os.WriteFile(filepath.Join(files, bundle), bytes.Join([][]byte{trusted, own}, []byte("\n")), 0o644),
		os.WriteFile(filepath.Join(files, "etc/resolv.conf"), []byte("nameserver "+dnsAddress+"\n"), 0o644),
	); err != nil {
		return certificate, err
	}
	return tls.LoadX509KeyPair(cert, key)
}

// AWS returns the configuration for the clients of an operator.
func (c *Cloud) AWS(region string) aws.Config {
	return aws.Config{Region: region, BaseEndpoint: aws.String(c.URL()), Credentials: credentials.NewStaticCredentialsProvider("operator", "none", "")}
}

// Machine returns the machine of an instance; nil if it does not exist yet, or no longer.
func (c *Cloud) Machine(id string) *Machine {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.machines[id]
}

// WithoutVolume sets whether a group launches machines without their volume from now on.
func (c *Cloud) WithoutVolume(group string, without bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.diskless[group] = without
}

// MoveVolume detaches the volume of a machine that is off. The next machine that its group launches gets the volume, with the data.
func (c *Cloud) MoveVolume(m *Machine) error {
	file := m.dir + ".img"
	if err := errors.Join(m.Detach(), os.Rename(m.path("volume.img"), file)); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	group := m.instance.Group
	c.volumes[group] = append(c.volumes[group], file)
	return nil
}

// BuildImage builds a machine image: root runs a script in a copy of the base. The group launches its next machines from the image.
func (c *Cloud) BuildImage(group, script string) error {
	disk, err := os.MkdirTemp(c.options.Dir, "image-")
	if err != nil {
		return err
	}
	root := filepath.Join(disk, "root")
	// The upper directory of an overlay cannot be on an overlay, which the disk of the host may be.
	if err := errors.Join(run("mount", "-t", "tmpfs", "tmpfs", disk), os.Mkdir(root, 0o755), overlay(root, disk, c.base)); err != nil {
		return err
	}
	if err := errors.Join(feed(script, "chroot", root, "bash"), run("umount", root)); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.images[group] = filepath.Join(disk, "upper")
	return nil
}

// Launch boots the machine of an instance, and creates it first if it is new.
func (c *Cloud) Launch(i localcloud.Instance) error {
	c.launched.Store(i.ID, true)
	m := c.Machine(i.ID)
	if m == nil {
		c.mu.Lock()
		image, base := c.images[i.Group], c.base
		c.mu.Unlock()
		if image != "" {
			base = append([]string{image}, base...)
		}
		var err error
		if m, err = build(i.Instance, c.options.Dir, base); err != nil {
			return err
		}
		c.mu.Lock()
		c.machines[i.ID] = m
		diskless := c.diskless[i.Group]
		if moved := c.volumes[i.Group]; len(moved) > 0 {
			err = os.Rename(moved[0], m.path("volume.img"))
			c.volumes[i.Group] = moved[1:]
		}
		c.mu.Unlock()
		if err != nil {
			return err
		}
		if !diskless {
			if err := m.Attach(); err != nil {
				return err
			}
		}
		c.updateFirewalls()
	}
	return m.powerOn()
}

// RunScript implements [localcloud.Agent]. The agent fetches its commands from AWS, so a command
// for a machine that cannot reach AWS neither runs nor fails.
func (c *Cloud) RunScript(ctx context.Context, instance, script string, stdout, stderr io.Writer) error {
	m := c.Machine(instance)
	for m != nil && m.isOffline.Load() {
		time.Sleep(time.Second)
		m = c.Machine(instance)
	}
	if m == nil {
		return fmt.Errorf("%s has no machine", instance)
	}
	return m.run(ctx, script, stdout, stderr)
}

// Kill shuts down the machine of an instance, and removes it if the instance is terminated. Its
// data volume stays for as long as EC2 has that.
func (c *Cloud) Kill(i localcloud.Instance) {
	defer c.launched.Delete(i.ID)
	m := c.Machine(i.ID)
	if m == nil {
		return
	}
	m.PowerOff()
	if i.State != awsfake.ShuttingDown {
		return
	}
	c.mu.Lock()
	delete(c.machines, i.ID)
	c.mu.Unlock()
	if err := errors.Join(c.disks.keep(m), m.remove()); err != nil {
		c.options.Warn(fmt.Errorf("remove machine %s: %w", i.ID, err))
	}
}

// isOn keeps EC2 from reporting a termination while the machine runs, which a busy host can prolong.
func (c *Cloud) isOn(id string) bool {
	_, isOn := c.launched.Load(id)
	return isOn
}

// watchFirewalls keeps the firewalls of all machines in sync with their security groups.
func (c *Cloud) watchFirewalls(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(300 * time.Millisecond):
			c.updateFirewalls()
		}
	}
}

func (c *Cloud) updateFirewalls() {
	type instance struct {
		id, address string
		groups      []string
	}
	var instances []instance
	var all []awsfake.SecurityGroup
	c.Do(func(cloud *awsfake.Cloud) {
		all = cloud.SecurityGroups()
		for _, i := range cloud.Instances() {
			if t, ok := cloud.LaunchedFrom(i); ok && i.State != awsfake.Terminated {
				instances = append(instances, instance{i.ID, i.PrivateIP, t.SecurityGroups})
			}
		}
	})
	addressesOf := func(group string) (list []string) {
		for _, i := range instances {
			if slices.Contains(i.groups, group) {
				list = append(list, i.address)
			}
		}
		return list
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, i := range instances {
		own := slices.DeleteFunc(slices.Clone(all), func(g awsfake.SecurityGroup) bool { return !slices.Contains(i.groups, g.ID) })
		if m := c.machines[i.id]; m != nil {
			if err := m.updateFirewall(ingress(own, addressesOf)); err != nil {
				c.options.Warn(fmt.Errorf("security groups of %s: %w", i.id, err))
			}
		}
	}
}
