package health

import (
	"container/list"
	"sync"
	"time"
)

const (
	// defaultSlots is the maximum for one namespace. A slot stands for a socket and about 32 KiB.
	defaultSlots = 1024
	// guaranteedSlots and guaranteedBytes are available to a namespace regardless of the others.
	guaranteedSlots, guaranteedBytes = 16, 1 << 20
	// maxReplyBytes is the memory for the replies of all running attempts. One namespace can use
	// half.
	maxReplyBytes = 48 << 20
	// maxBurst is how far a namespace may run ahead of its rate limit. A busy process resumes queues late, so a
	// small burst also slows namespaces down when the processor is the bottleneck.
	maxBurst = 10 * time.Millisecond
	// overBudgetPause is how long a namespace starts no attempt after its replies have exceeded the
	// budget. Otherwise its attempts would fail and repeat as fast as the processor allows.
	overBudgetPause = time.Second
)

// cost is what one attempt takes from its namespace's budget.
type cost struct {
	slots int
	// spacing is the inverse of the rate limit. It is roughly the CPU time of the attempt.
	spacing time.Duration
}

func costOf(target Target) cost {
	switch {
	case target.Type.ChecksNode():
		return cost{slots: 1}
	case target.Type == GRPC:
		return cost{slots: 4, spacing: time.Millisecond}
	case target.Params.usesTLS():
		return cost{slots: 2, spacing: time.Millisecond}
	default:
		return cost{slots: 1, spacing: 100 * time.Microsecond}
	}
}

// resource is shared among namespaces. Beyond its guarantee, a namespace may hold no more than
// remains free. A greedy namespace therefore leaves room for the next one, and no running attempt
// has to be preempted.
type resource struct{ total, guaranteed, used int }

// take adds n to held, a namespace's share, if the namespace may have it.
func (r *resource) take(held *int, n int) bool {
	if *held+n > max(r.guaranteed, r.total-r.used) {
		return false
	}
	*held, r.used = *held+n, r.used+n
	return true
}

func (r *resource) release(held *int, n int) { *held, r.used = *held-n, r.used-n }

// account is the usage of one namespace. It exists while the namespace has running or queued
// attempts.
type account struct {
	namespace    string
	slots, bytes int
	queue        list.List
	// next is when the rate limit has caught up with the attempts that started.
	next time.Time
	// pacer resumes the queue after the rate limit has stopped it.
	pacer *time.Timer
	// matching admits one regular expression match at a time.
	matching chan struct{}
}

// task is an attempt that is due.
type task struct {
	cost cost
	// start must not block. The attempt must end with a call of meter.finish.
	start func(*meter)

	// account and position are set while the task waits.
	account  *account
	position *list.Element
}

// budget decides when attempts start, so that no namespace can starve another one or exhaust the
// process's memory. The attempts of one namespace start in order. It is safe for concurrent use.
type budget struct {
	mu           sync.Mutex
	slots, bytes resource
	accounts     map[string]*account
	// blocked are the accounts that wait for slots.
	blocked map[*account]struct{}
}

func newBudget(slotsPerNamespace int) *budget {
	return &budget{
		slots:    resource{total: 2 * slotsPerNamespace, guaranteed: min(guaranteedSlots, slotsPerNamespace)},
		bytes:    resource{total: maxReplyBytes, guaranteed: guaranteedBytes},
		accounts: map[string]*account{},
		blocked:  map[*account]struct{}{},
	}
}

// submit queues a task for the least busy of the namespaces that share its probe. Otherwise a tenant could delay
// another's probe by configuring an identical one.
func (b *budget) submit(t *task, namespaces []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	namespace := namespaces[0]
	for _, other := range namespaces[1:] {
		if other != namespace && b.load(other) < b.load(namespace) {
			namespace = other
		}
	}
	a := b.accounts[namespace]
	if a == nil {
		a = &account{namespace: namespace, matching: make(chan struct{}, 1)}
		b.accounts[namespace] = a
	}
	t.account, t.position = a, a.queue.PushBack(t)
	b.dispatch(a)
}

func (b *budget) load(namespace string) int {
	if a := b.accounts[namespace]; a != nil {
		return a.slots + a.queue.Len() + a.bytes/guaranteedBytes
	}
	return 0
}

// withdraw removes a task from its queue. It does nothing if the task is not waiting.
func (b *budget) withdraw(t *task) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if a := t.account; a != nil {
		a.queue.Remove(t.position)
		t.account, t.position = nil, nil
		b.forgetIfIdle(a)
	}
}

// dispatch starts as many tasks of an account as its limits allow. The caller holds b.mu.
func (b *budget) dispatch(a *account) {
	delete(b.blocked, a)
	for a.queue.Len() > 0 && a.pacer == nil {
		t, _ := a.queue.Front().Value.(*task)
		now := time.Now()
		if ahead := a.next.Sub(now); ahead > maxBurst {
			a.pacer = time.AfterFunc(ahead-maxBurst/2, func() { b.resume(a) })
			return
		}
		if !b.slots.take(&a.slots, t.cost.slots) {
			b.blocked[a] = struct{}{}
			return
		}
		a.next = now.Add(max(a.next.Sub(now), 0) + t.cost.spacing)
		a.queue.Remove(t.position)
		t.account, t.position = nil, nil
		t.start(&meter{budget: b, account: a, slots: t.cost.slots, weight: parsedWeight})
	}
}

func (b *budget) resume(a *account) {
	b.mu.Lock()
	defer b.mu.Unlock()
	a.pacer = nil
	b.dispatch(a)
}

// forgetIfIdle deletes an account without tasks. The caller holds b.mu.
func (b *budget) forgetIfIdle(a *account) {
	if a.slots > 0 || a.queue.Len() > 0 {
		return
	}
	if a.pacer != nil {
		a.pacer.Stop()
	}
	delete(b.blocked, a)
	delete(b.accounts, a.namespace)
}
