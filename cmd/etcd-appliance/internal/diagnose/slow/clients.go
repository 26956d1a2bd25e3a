package slow

import (
	"cmp"
	"fmt"
	"io"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/issued"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Client is all connections from one address to a member.
type Client struct {
	Address       netip.Addr
	Who           string  // empty if the cluster does not know the address
	Reads, Writes float64 // bytes/s from and to the member
	IsDaemon      bool    // the address is a member's
}

// traffic is the bytes that a server has sent and received.
type traffic struct{ sent, received uint64 }

const (
	mostClients = 5
	leastBytes  = 1e3 // per second; less is an idle connection
)

// MeterClients counts the bytes of the members that run here, and sets their clients when it is
// stopped. etcd has no metric by client. Both lists have the members in the same order.
func MeterClients(members []Member, list []states.Member) (stop func()) {
	var stops []func()
	for i := range members {
		m := &members[i]
		if !m.IsHere {
			continue
		}
		begun := time.Now()
		meter, err := startMeter(list[i].ClientURL)
		if err != nil {
			m.ClientsErr = err
			continue
		}
		stops = append(stops, func() {
			var moved map[netip.Addr]traffic
			moved, m.ClientsErr = meter.stop()
			m.Clients = busiestFirst(moved, time.Since(begun))
		})
	}
	return func() {
		for _, stop := range stops {
			stop()
		}
	}
}

func startMeter(clientURL string) (*meter, error) {
	u, err := url.Parse(clientURL)
	if err != nil {
		return nil, err
	}
	server, err := netip.ParseAddrPort(u.Host)
	if err != nil {
		return nil, err
	}
	return newMeter(server)
}

func busiestFirst(moved map[netip.Addr]traffic, over time.Duration) (clients []Client) {
	for address, t := range moved {
		c := Client{Address: address, Reads: float64(t.sent) / over.Seconds(), Writes: float64(t.received) / over.Seconds()}
		if c.Reads+c.Writes >= leastBytes {
			clients = append(clients, c)
		}
	}
	slices.SortFunc(clients, func(a, b Client) int {
		return cmp.Or(cmp.Compare(b.Reads+b.Writes, a.Reads+a.Writes), a.Address.Compare(b.Address))
	})
	return clients
}

// NameClients says who has the addresses of the clients: a member, whose daemon reads for the
// archive, or the applications that have last requested their certificates from there.
func NameClients(members []Member, list []states.Member, certificates []issued.Certificate) {
	names := map[string][]string{}
	for i := range certificates {
		c := &certificates[i]
		names[c.Client] = append(names[c.Client], c.User)
	}
	for i := range list {
		m := &list[i]
		names[m.Address] = append(names[m.Address], "the instance of "+cmp.Or(m.Name, "a new member"))
	}
	for i := range members {
		for j := range members[i].Clients {
			c := &members[i].Clients[j]
			c.IsDaemon = slices.ContainsFunc(list, func(m states.Member) bool { return m.Address == c.Address.String() })
			c.Who = strings.Join(slices.Sorted(slices.Values(names[c.Address.String()])), " or ")
		}
	}
}

func (c *Client) title() string {
	if c.Who == "" {
		return c.Address.String()
	}
	return c.Address.String() + " (" + c.Who + ")"
}

// readers returns a sentence that names who reads the most from the member, or how to find out.
func (m *Member) readers() string {
	switch {
	case !m.IsHere && strings.HasPrefix(m.Name, "i-"):
		return "To name them, run: etcd-appliance slow --instance " + cli.Quote(m.Name)
	case !m.IsHere:
		return "To name them, run this command on that member's host."
	case len(m.Clients) == 0:
		return "Their addresses are not known."
	}
	top := slices.MaxFunc(m.Clients, func(a, b Client) int { return cmp.Compare(a.Reads, b.Reads) })
	return fmt.Sprintf("%s reads the most: %s per second.", top.title(), size(top.Reads))
}

// writeClients lists them whatever the causes are: writes can overload a disk with few bytes.
func (m *Member) writeClients(out io.Writer) {
	if m.ClientsErr != nil {
		fmt.Fprintf(out, "Not measured: the clients of %s: %v\n", m.Name, m.ClientsErr)
	}
	if len(m.Clients) == 0 {
		return
	}
	fmt.Fprintf(out, "Busiest clients of %s, per second:\n", m.title())
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	row := func(who string, c Client) {
		fmt.Fprintf(table, "- %s\treads %s\tsends %s\n", who, size(c.Reads), size(c.Writes))
	}
	var rest Client
	for i, c := range m.Clients {
		if i < mostClients {
			row(c.title(), c)
			continue
		}
		rest.Reads += c.Reads
		rest.Writes += c.Writes
	}
	if more := len(m.Clients) - mostClients; more > 0 {
		row(cli.Plural(more, "other", "others"), rest)
	}
	_ = table.Flush() // the caller collects the text in memory
}
