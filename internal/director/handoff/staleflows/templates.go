package staleflows

import (
	"hash/maphash"
	"maps"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire"
)

const (
	// expiryTime is how long a template with the shortest timeout takes to disappear.
	expiryTime = 1500 * time.Millisecond
	// postponedExpiry is the timeout that the kernel sets and syncs for a template that cannot expire, because a
	// connection refers to it (ip_vs_conn_expire in ip_vs_conn.c).
	postponedExpiry = time.Minute
	// maxTemplates takes about 10 MB. Further templates stay as the kernel has received them.
	maxTemplates  = 1 << 18
	pruneInterval = time.Minute
)

// templates makes a standby's persistence templates lead to the same servers as the active director's.
//
// The kernel never changes the server of a template that it has received, so it misses a client's move. It also fails to
// bind the templates of a marked service: see syncwire.Match.TemplateServer. Such a template must expire, and is then sent again.
type templates struct {
	seed maphash.Seed
	// inKernel has the templates that are known to exist, by the hash of their flow.
	inKernel  map[uint64]template
	replacing map[syncwire.Flow]received
	prunedAt  time.Time
}

type template struct {
	// server is a hash, and expires is in Unix seconds.
	server  uint64
	expires int64
}

func newTemplates() templates {
	return templates{seed: maphash.MakeSeed(), inKernel: map[uint64]template{}, replacing: map[syncwire.Flow]received{}}
}

func (t *templates) pending() bool { return len(t.replacing) > 0 }

// observe takes a template that the kernel has received, and returns the record that expires it if it is wrong.
func (t *templates) observe(r syncwire.Record, match syncwire.Match, now time.Time) []syncwire.Record {
	have, tracked := t.apply(r, now)
	if !tracked {
		return nil
	}
	r.Server = match.TemplateServer(r)
	// This record has renewed a template that was about to expire.
	_, interrupted := t.replacing[r.Flow]
	wrong := match.Present && have.server != maphash.Comparable(t.seed, r.Server)
	begins := wrong && len(t.replacing) < maxFlows
	if !interrupted && !begins {
		return nil
	}
	t.replacing[r.Flow] = received{r, now}
	r.Timeout = time.Second
	return []syncwire.Record{r}
}

// apply follows what the kernel does with a record. It returns the resulting template, or false if there are too many.
func (t *templates) apply(r syncwire.Record, now time.Time) (have template, tracked bool) {
	t.prune(now)
	key, next := describe(t.seed, r, now)
	have, known := t.inKernel[key]
	if !known && len(t.inKernel) >= maxTemplates {
		return have, false
	}
	if known && have.expires >= now.Unix() {
		next.server = have.server
	}
	t.inKernel[key] = next
	return next, true
}

// describe returns the key and the value in inKernel of a template that the kernel has.
func describe(seed maphash.Seed, r syncwire.Record, now time.Time) (uint64, template) {
	return maphash.Comparable(seed, r.Flow), template{maphash.Comparable(seed, r.Server), now.Add(r.Timeout).Unix()}
}

// learn takes the templates that a sweep has listed. Without them, a client's move would look like a new client.
func (t *templates) learn(listed map[uint64]template) {
	for key, have := range listed {
		if _, known := t.inKernel[key]; known || len(t.inKernel) < maxTemplates {
			t.inKernel[key] = have
		}
	}
}

// due returns up to limit templates whose predecessors have expired.
func (t *templates) due(now time.Time, limit int) (records []syncwire.Record) {
	for flow, r := range t.replacing {
		if now.Sub(r.at) >= expiryTime && len(records) < limit {
			delete(t.replacing, flow)
			key, have := describe(t.seed, r.Record, now)
			t.inKernel[key] = have
			records = append(records, r.Record)
		}
	}
	return records
}

func (t *templates) prune(now time.Time) {
	if now.Sub(t.prunedAt) >= pruneInterval {
		t.prunedAt = now
		maps.DeleteFunc(t.inKernel, func(_ uint64, have template) bool { return have.expires < now.Unix() })
	}
}
