package cloudwatch

import (
	"cmp"
	"encoding/json"
	"slices"
	"sync"
	"time"
)

const (
	// queueSize bounds a queue, in bytes. JSON can make a byte six, and a batch must stay below
	// 1 MiB and 10,000 lines (API_PutLogEvents).
	queueSize = 160 << 10
	overhead  = 26 // bytes that CloudWatch counts for each line
	batchSpan = 24 * time.Hour
)

// line is a JSON object.
type line struct {
	at   int64 // milliseconds since 1970
	text []byte
}

func lineOf(at time.Time, v any) line {
	text, _ := json.Marshal(v) // of plain structures
	return line{at.UnixMilli(), text}
}

// queue holds the newest lines of a stream that are not sent yet. Its lock is never held during a request.
type queue struct {
	mu      sync.Mutex
	lines   []line
	size    int
	dropped int
}

func (q *queue) add(l line) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(l.text) > queueSize/2 { // it would push out all others
		q.dropped++
		return
	}
	q.lines = append(q.lines, l)
	q.grow(l)
}

// putBack returns lines that could not be sent.
func (q *queue) putBack(lines []line) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.lines = slices.Concat(lines, q.lines)
	q.grow(lines...)
}

func (q *queue) grow(by ...line) {
	for _, l := range by {
		q.size += len(l.text) + overhead
	}
	for ; q.size > queueSize; q.dropped++ {
		q.size -= len(q.lines[0].text) + overhead
		q.lines[0], q.lines = line{}, q.lines[1:]
	}
}

// take removes a batch that CloudWatch accepts, also after the clock has jumped.
func (q *queue) take() (batch []line) {
	q.mu.Lock()
	defer q.mu.Unlock()
	slices.SortStableFunc(q.lines, func(a, b line) int { return cmp.Compare(a.at, b.at) })
	n := 0
	for ; n < len(q.lines) && q.lines[n].at-q.lines[0].at < batchSpan.Milliseconds(); n++ {
		q.size -= len(q.lines[n].text) + overhead
	}
	batch, q.lines = q.lines[:n], append([]line(nil), q.lines[n:]...)
	return batch
}

// takeDropped returns how many lines were dropped since the last call.
func (q *queue) takeDropped() (n int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	n, q.dropped = q.dropped, 0
	return n
}
