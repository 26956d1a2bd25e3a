package etcdclient

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// slowly delivers a byte every millisecond, and counts the reads.
type slowly struct {
	net.Conn
	begun time.Time
	sent  int
	reads int
}

func (s *slowly) Read(to []byte) (int, error) {
	s.reads++
	if s.sent == 1000 {
		return 0, io.EOF
	}
	for s.sent == int(time.Since(s.begun).Milliseconds()) {
		time.Sleep(time.Millisecond)
	}
	n := min(int(time.Since(s.begun).Milliseconds()), 1000) - s.sent
	for i := range n {
		to[i] = byte(s.sent + i)
	}
	s.sent += n
	return n, nil
}

func TestPacedConn_DeliversEverythingInFewReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := &slowly{begun: time.Now()}
		got, err := io.ReadAll(&pacedConn{Conn: source})
		if err != nil || len(got) != 1000 {
			t.Fatalf("got %d bytes: %v", len(got), err)
		}
		for i, b := range got {
			if b != byte(i) {
				t.Fatalf("byte %d is %d", i, b)
			}
		}
		if source.reads > 25 {
			t.Errorf("%d reads in a second", source.reads)
		}
	})
}

// full always has more than fits.
type full struct{ net.Conn }

func (full) Read(to []byte) (int, error) { return len(to), nil }

func TestPacedConn_DoesNotRestWhileMoreWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		if _, err := io.CopyN(io.Discard, &pacedConn{Conn: full{}}, 100<<20); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(begun); took > 0 {
			t.Errorf("took %s", took)
		}
	})
}

// windowed is a socket whose sender has much more, and waits for room in a buffer of Linux's initial size.
type windowed struct {
	net.Conn
	waiting int
	refill  time.Time
}

func (w *windowed) Read(to []byte) (int, error) {
	if w.waiting == 0 {
		time.Sleep(time.Until(w.refill))
		w.waiting = 112 << 10
	}
	n := min(len(to), w.waiting)
	w.waiting -= n
	w.refill = time.Now().Add(200 * time.Microsecond)
	return n, nil
}

func TestPacedConn_DoesNotHoldBackSender(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		if _, err := io.CopyN(io.Discard, &pacedConn{Conn: &windowed{}}, 100<<20); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(begun); took > time.Second {
			t.Errorf("100 MiB took %s", took)
		}
	})
}

func TestPacedConn_RestsAgainAfterBurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &pacedConn{Conn: full{}}
		if _, err := io.CopyN(io.Discard, c, 100<<20); err != nil {
			t.Fatal(err)
		}
		source := &slowly{begun: time.Now()}
		c.Conn = source
		if _, err := io.ReadAll(c); err != nil || source.reads > 60 {
			t.Errorf("%d reads in a second: %v", source.reads, err)
		}
	})
}
