// Reads and rewrites the headers of TCP and UDP packets in Ethernet frames.
#pragma once

#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <linux/in.h>
#include <linux/ip.h>
#include <linux/ipv6.h>
#include <stdbool.h>

#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>

enum { FIN = 0x01, SYN = 0x02, RST = 0x04, PSH = 0x08, ACK = 0x10 };
enum { UDP_HEADER = 8, UDP_CHECKSUM = 6, TCP_HEADER = 20, TCP_CHECKSUM = 16 };
enum { IPV4_WITHOUT_OPTIONS = 0x45, IPV4_FRAGMENT = 0x3fff };

// An IPv4 address is stored as ::ffff:a.b.c.d.
union address {
	__be32 word[4];
	__u64 half[2];
};

struct macs {
	__u16 to[3];
	__u16 from[3];
};

// The start of a TCP header. UDP has the same ports, and its length and checksum in place of sequence.
struct transport {
	__be16 source_port;
	__be16 dest_port;
	__be32 sequence;
	__be32 acknowledgment;
	__u8 offset;
	__u8 flags;
};

// One direction of a connection. The guard treats a packet according to its interface and its sender.
struct key {
	union address source;
	union address dest;
	__be16 source_port;
	__be16 dest_port;
	__u32 ifindex;
	__u16 sender[3];
	__u8 protocol;
	__u8 ipv6;
};

struct packet {
	struct key key;
	// 0 for UDP.
	__be32 sequence;
	// Both include the IP header. They differ for a packet that GSO will split.
	__u32 length;
	__u32 segment;
	// ACK for UDP.
	__u8 flags;
	__u8 hop_limit;
	__u8 traffic_class;
};

static __always_inline void *start_of(struct __sk_buff *skb)
{
	return (void *)(long)skb->data;
}

static __always_inline void *end_of(struct __sk_buff *skb)
{
	return (void *)(long)skb->data_end;
}

static __always_inline __u32 ip_header_size(bool ipv6)
{
	return ipv6 ? sizeof(struct ipv6hdr) : sizeof(struct iphdr);
}

static __always_inline bool same_address(const union address *a, const union address *b)
{
	return a->half[1] == b->half[1] && a->half[0] == b->half[0];
}

static __always_inline bool same_source(const struct key *a, const struct key *b)
{
	return a->source_port == b->source_port && same_address(&a->source, &b->source);
}

static __always_inline bool same_dest(const struct key *a, const struct key *b)
{
	return a->dest_port == b->dest_port && same_address(&a->dest, &b->dest);
}

static __always_inline bool parse_ipv4(struct iphdr *ip, struct packet *p)
{
	p->key.source = (union address){ { 0, 0, bpf_htonl(0xffff), ip->saddr } };
	p->key.dest = (union address){ { 0, 0, bpf_htonl(0xffff), ip->daddr } };
	p->key.protocol = ip->protocol;
	p->length = bpf_ntohs(ip->tot_len);
	p->hop_limit = ip->ttl;
	p->traffic_class = ip->tos;
	return *(__u8 *)ip == IPV4_WITHOUT_OPTIONS && !(ip->frag_off & bpf_htons(IPV4_FRAGMENT));
}

static __always_inline bool parse_ipv6(struct ipv6hdr *ip, struct packet *p)
{
	__builtin_memcpy(&p->key.source, &ip->saddr, sizeof(ip->saddr));
	__builtin_memcpy(&p->key.dest, &ip->daddr, sizeof(ip->daddr));
	p->key.protocol = ip->nexthdr;
	p->length = sizeof(*ip) + bpf_ntohs(ip->payload_len);
	p->hop_limit = ip->hop_limit;
	p->traffic_class = bpf_ntohs(*(__be16 *)ip) >> 4;
	return ip->version == 6;
}

// parse returns the start of the frame. It returns NULL for VLAN tags, IP options, extension headers,
// fragments, wrong lengths, merged datagrams, other protocols, and headers outside the linear buffer.
static __always_inline struct macs *parse(struct __sk_buff *skb, bool ipv6, struct packet *p)
{
	struct macs *frame = start_of(skb);
	void *end = end_of(skb);
	void *ip = (void *)frame + ETH_HLEN;
	struct transport *transport = ip + ip_header_size(ipv6);
	if (skb->vlan_present || (void *)transport + UDP_HEADER > end)
		return NULL;
	if (!(ipv6 ? parse_ipv6(ip, p) : parse_ipv4(ip, p)))
		return NULL;
	bool padded = skb->len <= ETH_ZLEN && ETH_HLEN + p->length < skb->len;
	if (ETH_HLEN + p->length != skb->len && !padded)
		return NULL;

	p->key.source_port = transport->source_port;
	p->key.dest_port = transport->dest_port;
	p->key.ifindex = skb->ifindex;
	p->key.ipv6 = ipv6;
	__builtin_memcpy(p->key.sender, frame->from, ETH_ALEN);
	p->segment = p->length;
	p->sequence = 0;
	p->flags = ACK;
	__u32 gso_size = skb->gso_size;
	if (p->key.protocol == IPPROTO_UDP)
		return gso_size ? NULL : frame;
	if (p->key.protocol != IPPROTO_TCP || (void *)transport + TCP_HEADER > end)
		return NULL;
	p->sequence = transport->sequence;
	p->flags = transport->flags;
	if (gso_size)
		p->segment = ip_header_size(ipv6) + (transport->offset >> 4) * 4 + gso_size;
	return frame;
}

// fold reduces a sum to 16 bits in ones' complement (RFC 1071).
static __always_inline __u16 fold(__u64 sum)
{
	sum = (sum & 0xffffffff) + (sum >> 32);
	sum = (sum & 0xffff) + (sum >> 16);
	sum = (sum & 0xffff) + (sum >> 16);
	return sum + (sum >> 16);
}

// header_changed accounts for a change of the IP header's sum. IPv6 has no checksum that would cancel
// the change in the sum that a network card computed over the whole packet.
static __always_inline void header_changed(struct __sk_buff *skb, bool ipv6, void *ip, __u16 difference)
{
	struct iphdr *ipv4 = ip;
	if (ipv6)
		bpf_csum_update(skb, difference);
	else
		ipv4->check = ~fold((__u16)~ipv4->check + difference);
}

static __always_inline void reduce_hop_limit(struct __sk_buff *skb, bool ipv6, void *ip, __u8 hops)
{
	if (ipv6)
		((struct ipv6hdr *)ip)->hop_limit -= hops;
	else
		((struct iphdr *)ip)->ttl -= hops;
	header_changed(skb, ipv6, ip, ~bpf_htons(ipv6 ? hops : hops << 8));
}

// translate replaces the source or the destination. It invalidates all pointers into the packet.
static __always_inline void translate(struct __sk_buff *skb, bool ipv6, void *ip, __u8 protocol, bool source,
				      const union address *address, __be16 port)
{
	struct transport *transport = ip + ip_header_size(ipv6);
	int words = ipv6 ? 4 : 1;
	__be32 *field = (__be32 *)transport - (source ? 2 : 1) * words;
	__u64 sum = 0;
	for (int i = 0; i < words; i++) {
		__be32 word = address->word[4 - words + i];
		sum += (__u64)(__u32)~field[i] + word;
		field[i] = word;
	}
	__u16 difference = fold(sum);
	header_changed(skb, ipv6, ip, difference);

	__be16 *port_field = source ? &transport->source_port : &transport->dest_port;
	__be16 old_port = *port_field;
	*port_field = port;
	__u32 offset = ETH_HLEN + ip_header_size(ipv6) + (protocol == IPPROTO_TCP ? TCP_CHECKSUM : UDP_CHECKSUM);
	__u32 optional = protocol == IPPROTO_TCP ? 0 : BPF_F_MARK_MANGLED_0;
	bpf_l4_csum_replace(skb, offset, 0, difference, optional | BPF_F_PSEUDO_HDR);
	if (old_port != port)
		bpf_l4_csum_replace(skb, offset, old_port, port, optional | sizeof(port));
}
