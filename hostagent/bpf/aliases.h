// Replies that a network plugin translates behind the agent's filter (docs/internals/shared-uplinks.md).
//
// Such a reply still has a pod's address and port as its source, which we call the alias of the delivered connection.
// The filter gives it the delivered source, so that the cache and the agent treat it like any other reply. If they
// leave that source as it is, the reply gets its alias back, and the plugin translates it as usual.
//
// Only the client's end links a first reply to a delivery. For TCP, the sequence numbers confirm that link.
#pragma once

#include "common/bpf/lib/addresses.h"
#include "hostagent/bpf/flows.h"

enum { ALIAS_SYN_BYTES = 1500, ALIAS_WINDOW = 1 << 20 };

struct alias_map {
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, 1);
	__uint(key_size, sizeof(struct shared_tuple));
	__uint(value_size, sizeof(struct shared_alias));
};

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY_OF_MAPS);
	__uint(max_entries, 1);
	__type(key, __u32);
	__array(values, struct alias_map);
} aliases SEC(".maps");

// Returns the map of aliases, or NULL if no other software follows the agent's filter.
static __always_inline void *alias_table(void)
{
	return bpf_map_lookup_elem(&aliases, &(__u32){ 0 });
}

// Turns `t` into the key of an entry of this kind for the same client, and returns it.
static __always_inline const struct shared_tuple *alias_key(struct shared_tuple *t, enum shared_alias_kind kind,
                                                            struct shared_addr addr, __be16 port)
{
	t->protocol = (__u8)t->protocol | kind;
	t->local = addr;
	t->local_port = port;
	return t;
}

static __always_inline bool can_have_alias(const struct packet *p, bool is_reply, struct shared_tuple *t)
{
	if (!has_ports(p))
		return false;
	if (is_reply && p->fragment != WHOLE)
		return false;
	return tuple_of(p, is_reply, t);
}

static __always_inline bool alias_is(const struct shared_alias *alias, const struct shared_addr *addr, __be16 port)
{
	if (alias == nullptr)
		return false;
	return alias->port == port && addr_equal(&alias->addr, addr);
}

// Remembers the destination and the sequence number of a client's last delivered packet. The result means nothing.
__noinline int aliases_on_delivered(struct __sk_buff *skb)
{
	struct shared_tuple t;
	struct packet p;
	void *table = alias_table();
	if (table == nullptr || !parse_frame(skb, &p) || !can_have_alias(&p, false, &t))
		return 0;
	struct shared_alias delivery = { .addr = t.local, .port = t.local_port };
	if (p.protocol == IPPROTO_TCP)
		delivery.has_seq = LOAD(skb, p.l4_off + offsetof(struct segment, seq), &delivery.seq);
	struct shared_alias *last = bpf_map_lookup_elem(table, alias_key(&t, ALIAS_CLIENT, (struct shared_addr){}, 0));
	if (alias_is(last, &delivery.addr, delivery.port))
		*last = delivery;
	else
		bpf_map_update_elem(table, &t, &delivery, BPF_ANY);
	return 0;
}

// Returns the other name of the packet's source: the delivered end for a pod's, or the reverse. Returns NULL if there
// is none. A pair counts only while each of its entries names the other.
static __always_inline const struct shared_alias *find_pair(void *table, struct shared_tuple *t, const struct packet *p,
                                                            enum shared_alias_kind kind)
{
	const struct shared_alias *there = bpf_map_lookup_elem(table, alias_key(t, kind, p->src, p->l4.src_port));
	if (there == nullptr)
		return nullptr;
	const enum shared_alias_kind other = kind == ALIAS_POD ? ALIAS_DELIVERED : ALIAS_POD;
	const struct shared_alias *back = bpf_map_lookup_elem(table, alias_key(t, other, there->addr, there->port));
	if (!alias_is(back, &p->src, p->l4.src_port))
		return nullptr;
	return there;
}

// Returns true if a packet seems to answer the client's last delivery. A mistake about a packet that was delivered to a
// VIP changes no packet. Other guesses are limited to pods.
static __always_inline bool answers(const struct __sk_buff *skb, const struct packet *p, const struct segment *s,
                                    const struct shared_alias *delivery)
{
	const __u32 n_acked = bpf_ntohl(s->ack) - bpf_ntohl(delivery->seq);
	if (is_syn(s))
		return false;
	if ((s->flags & TCP_SYN) != 0)
		return delivery->has_seq && n_acked - 1 <= ALIAS_SYN_BYTES;
	if (has(&vips, &p->src))
		return false;
	if (delivery->has_seq && n_acked + ALIAS_WINDOW > 2 * ALIAS_WINDOW)
		return false;
	if (has(&vips, &delivery->addr))
		return true;
	return skb->ingress_ifindex != 0 && !is_own(&p->src);
}

// Finds the delivered source of a reply, and learns it from the client's last delivery if necessary.
// Returns false if there is none.
SUBPROGRAM int aliases_resolve(struct __sk_buff *skb, const struct packet *p, struct shared_alias *ret_source)
{
	struct shared_tuple t;
	struct segment s = {};
	void *table = alias_table();
	if (table == nullptr || p == nullptr || ret_source == nullptr)
		return false;
	if (!can_have_alias(p, true, &t))
		return false;
	if (p->protocol == IPPROTO_TCP && !LOAD(skb, p->l4_off, &s))
		return false;
	if ((s.flags & TCP_SYN) != 0)
		bpf_map_delete_elem(table, alias_key(&t, ALIAS_POD, p->src, p->l4.src_port));
	const struct shared_alias *source = find_pair(table, &t, p, ALIAS_POD);
	if (source != nullptr) {
		*ret_source = *source;
		return true;
	}
	source = bpf_map_lookup_elem(table, alias_key(&t, ALIAS_CLIENT, (struct shared_addr){}, 0));
	if (source == nullptr || !answers(skb, p, &s, source))
		return false;
	const struct shared_alias delivered = *source; // older kernels take values only from the stack
	const struct shared_alias pod = { .addr = p->src, .port = p->l4.src_port, .link = skb->ifindex };
	bpf_map_delete_elem(table, &t); // a delivery explains only one new alias
	bpf_map_update_elem(table, alias_key(&t, ALIAS_DELIVERED, delivered.addr, delivered.port), &pod, BPF_ANY);
	bpf_map_update_elem(table, alias_key(&t, ALIAS_POD, pod.addr, pod.port), &delivered, BPF_ANY);
	*ret_source = delivered;
	return true;
}

// Replaces a reply's alias with the delivered source. Call it for a packet that flows_on_sent does not know.
// Returns true if the packet is a reply all the same, and now has the delivered source.
static __always_inline bool aliases_remove(struct __sk_buff *skb, struct packet *p)
{
	struct shared_alias source = {};
	if (!aliases_resolve(skb, p, &source))
		return false;
	const struct shared_addr pod = p->src;
	const __be16 pod_port = p->l4.src_port;
	p->src = source.addr;
	p->l4.src_port = source.port;
	const bool is_ours = flows_on_sent(skb, p);
	p->src = pod;
	p->l4.src_port = pod_port;
	if (is_ours || is_sent(skb)) // the plugin would not know a direct connection by its client's own port
		translate(skb, p, &source.addr, join_ports(source.port, p->l4.dst_port), true);
	return is_ours;
}

// Gives a reply that leaves the cache or the agent its alias back. Returns true if it has done so.
SUBPROGRAM int aliases_put_back(struct __sk_buff *skb, struct packet *p)
{
	struct shared_tuple t;
	void *table = alias_table();
	if (table == nullptr || p == nullptr)
		return false;
	if (!parse_frame(skb, p) || !can_have_alias(p, true, &t))
		return false;
	const struct shared_alias *pod = find_pair(table, &t, p, ALIAS_DELIVERED);
	if (pod == nullptr || pod->link != skb->ifindex) // the plugin may be missing on another interface
		return false;
	t.local = pod->addr;
	translate(skb, p, &t.local, join_ports(pod->port, p->l4.dst_port), true);
	return true;
}

// Deletes the alias of a connection whose reply has come with the delivered source. Any alias then belongs to an
// earlier connection or backend.
SUBPROGRAM int aliases_forget(const struct packet *p)
{
	struct shared_tuple t;
	void *table = alias_table();
	if (table == nullptr || p == nullptr)
		return 0;
	if (!can_have_alias(p, true, &t))
		return 0;
	if (bpf_map_lookup_elem(table, alias_key(&t, ALIAS_DELIVERED, t.local, t.local_port)) != nullptr)
		bpf_map_delete_elem(table, &t);
	return 0;
}
