// The state of the flow cache. Package program has the same layouts for service, path and volume.
#pragma once

#include "packet.h"

enum { FILTER_SIZE = 1 << 16, TICKETS = 1 << 12 };

// A key of services. A shorter prefix covers a range of ports.
struct service {
	__u32 prefix_length;
	__be32 vip[4];
	__be16 protocol;
	__be16 port;
};

enum path_flags { TRANSLATED = 1, REPLY = 2, LOOPED = 4 };

// What a flow is counted for.
struct path {
	union address vip;
	// Without TRANSLATED, the MAC address of the next hop.
	union address server;
	// For a range, both are its first port.
	__be16 port;
	__be16 server_port;
	__u16 protocol;
	__u16 flags;
};

struct volume {
	__u64 packets;
	__u64 bytes;
};

// What the kernel did with a packet.
struct flow {
	// The result of seal_of, which exposes a copy that mixes two flows.
	__u64 seal;
	struct path path;
	__u64 expiry;
	__u32 generation;
	__u32 ifindex;
	__u32 mark;
	__u32 priority;
	struct macs macs;
	// The translated port. The address is in path.
	__be16 port;
	// The largest segment that is known to fit the path's MTU.
	__u16 max_segment;
	__u8 hops;
	// Whether the kernel has seen a packet without PSH, for which the handshake observer waits.
	bool acknowledged;
	// Whether IPVS must see all remaining packets.
	bool closing;
	// Whether there was a hit.
	bool used;
};

// A packet as it arrived.
struct ticket {
	struct packet packet;
	__u64 expiry;
	__u32 generation;
	// The packets that have not left yet. A driver passes a whole batch through ingress first.
	__u16 pending;
	bool learned;
	// As in flow.
	bool acknowledged;
};

// A flow that has sent one packet. Flows with the same index take turns.
struct candidate {
	// Until then, no other flow may replace owner, which is a hash.
	__u64 reserved;
	__u32 owner;
	// The hash of the latest SYN. It reserves nothing, so a flood keeps no flow out.
	__u32 opening;
};

#define MAP(name, kind, flags, key_type, value_type, size) \
	struct {                                           \
		__uint(type, kind);                        \
		__uint(map_flags, flags);                  \
		__uint(key_size, sizeof(key_type));        \
		__uint(value_size, sizeof(value_type));    \
		__uint(max_entries, size);                 \
	} name SEC(".maps")

// The value is the first port of the range.
MAP(services, BPF_MAP_TYPE_LPM_TRIE, BPF_F_NO_PREALLOC, struct service, __be16, 65536);
// The process sets the sizes of these two maps.
MAP(flows, BPF_MAP_TYPE_LRU_HASH, 0, struct key, struct flow, 1);
MAP(candidates, BPF_MAP_TYPE_ARRAY, 0, __u32, struct candidate, 1);
MAP(tickets, BPF_MAP_TYPE_ARRAY, 0, __u32, struct ticket, TICKETS);
// The hits, which IPVS and nftables did not count.
MAP(totals, BPF_MAP_TYPE_PERCPU_HASH, 0, struct path, struct volume, 4096);
// The lookup programs for IPv4 and IPv6. The kernel empties this map when the process exits.
MAP(lookups, BPF_MAP_TYPE_PROG_ARRAY, 0, __u32, __u32, 2);

volatile __u32 candidate_count;
// The process increments generation to invalidate all flows.
volatile __u32 generation;
// The device through which a director's packets for its own pods arrive a second time.
volatile __u32 loop_ifindex;

enum { FILTER_TCP = 1, FILTER_UDP = 2 };

// The two filters spare the node's other traffic a lookup. A false positive only costs time.
// vip_filter has the bits of the cached protocols for each VIP, and the process writes it.
volatile __u8 vip_filter[FILTER_SIZE];
// server_filter holds for the target of a translation until when its replies are expected. See seconds.
volatile __u32 server_filter[FILTER_SIZE];

static __always_inline __u32 filter_index(__be32 last_word, __be16 port)
{
	__u32 index = last_word ^ (last_word >> 16) ^ port;
	// The verifier of Linux 6.1 loses the bounds in an XOR, so the compiler must keep the mask.
	asm volatile("" : "+r"(index));
	return index % FILTER_SIZE;
}

// seconds converts nanoseconds approximately.
static __always_inline __u32 seconds(__u64 time)
{
	return time >> 30;
}
