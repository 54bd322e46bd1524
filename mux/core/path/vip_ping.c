#include "mux/core/path/vip_ping.h"

static struct cluster_key derive_ping_key(const struct cluster_key *key)
{
	return cluster_key_for_host(key, cluster_keys_host_id("/ping")); // no host can have this name
}

uint32_t vip_ping_write(const struct mux_worker *w, const struct mux_tables *t, const struct path_note *ping,
                        uint8_t *frame)
{
	const struct mux_settings *s = &w->settings;
	const bool is_ip6 = !pin_addr_is_ip4(&ping->addr);
	// Steps of the golden ratio spread successive pings over the gateways, so one bad gateway cannot lose a series.
	const uint32_t number = (uint32_t)(ping->stamp_us / 1000000) * 0x9e3779b9u;
	const struct mac *gateway = neighbor_table_select(is_ip6 ? &w->neighbors6 : &w->neighbors, number);
	if (t == nullptr || t->keys.signing.id == 0 || gateway == nullptr)
		return 0;
	const struct cluster_key key = derive_ping_key(&t->keys.signing);
	const struct path_probe message = {
		.kind = PATH_PING,
		.key_id = t->keys.signing.id,
		.cluster_id = t->cluster_id,
		.stamp_us = ping->stamp_us,
		.sender = is_ip6 ? pin_addr_from_ip6(s->address6) : pin_addr_from_ip4(s->address),
		.next = ping->addr,
		.cookie = ping->cookie,
	};
	if (is_ip6)
		eth_write_ip6(frame, gateway, &s->mac);
	else
		eth_write_ip4(frame, gateway, &s->mac);
	path_ping_write(&message, cluster_key_own_bytes(&key), frame + ETH_BYTES);
	return ETH_BYTES + path_probe_packet_bytes(is_ip6);
}

static bool is_icmp(const struct parsed *p)
{
	return p->protocol == (p->is_ip6 ? IP_PROTO_ICMP6 : IP_PROTO_ICMP);
}

static bool read_signed_ping(const struct mux_tables *t, const uint8_t *frame, const struct parsed *p,
                             struct path_probe *ret_message)
{
	if (t == nullptr || !is_icmp(p))
		return false;
	if (!path_ping_read(frame, p, t->cluster_id, ret_message))
		return false;
	const struct cluster_key *named = cluster_keys_lookup(&t->keys, ret_message->key_id);
	if (named == nullptr)
		return false;
	const struct cluster_key key = derive_ping_key(named);
	return path_ping_is_authentic(frame, p, ret_message, cluster_key_own_bytes(&key));
}

bool vip_ping_is_ours(const struct mux_tables *t, const uint8_t *frame, uint32_t len)
{
	struct parsed p;
	struct path_probe message;
	if (len == ETH_BYTES + path_probe_packet_bytes(false) && frame_ether_type(frame) == be16_from(ETHER_IP4))
		return parse_ip4(frame, len, ETH_BYTES, &p) == DROP_NONE && read_signed_ping(t, frame, &p, &message);
	if (len == ETH_BYTES + path_probe_packet_bytes(true) && frame_ether_type(frame) == be16_from(ETHER_IP6))
		return parse_ip6(frame, len, ETH_BYTES, &p) == DROP_NONE && read_signed_ping(t, frame, &p, &message);
	return false;
}

bool vip_ping_answer(const struct mux_tables *t, struct mux_frame *f, const struct parsed *p)
{
	struct path_probe message;
	if (!read_signed_ping(t, f->data, p, &message) || icmp_kind_of(f->data, p) != ICMP_KIND_ECHO)
		return false;
	icmp_write_echo_reply(f->data, p);
	f->verdict = MUX_TO_UPLINK;
	f->reason = DROP_NONE;
	return true;
}

// An error that quotes only the start of a ping lacks the signature, and does not count.
static bool read_quoted_ping(const struct mux_tables *t, const uint8_t *frame, const struct parsed *p,
                             struct path_probe *ret_message)
{
	struct parsed quoted;
	const uint32_t end = (uint32_t)p->l3_off + p->l3_bytes;
	const uint32_t begin = p->l4_off + (uint32_t)sizeof(struct icmp_header);
	const enum drop_reason reason =
		p->is_ip6 ? parse_ip6(frame, end, begin, &quoted) : parse_ip4(frame, end, begin, &quoted);
	return reason == DROP_NONE && read_signed_ping(t, frame, &quoted, ret_message) &&
	       icmp_kind_of(frame, &quoted) == ICMP_KIND_ECHO;
}

// No route, or a loop. Packet filters use other codes.
static bool is_routing_error(const uint8_t *frame, const struct parsed *p)
{
	enum { NO_ROUTE = 0, HOST_UNREACHABLE = 1 };
	const struct icmp_header *icmp = (const struct icmp_header *)(frame + p->l4_off);
	if (p->is_ip6)
		return icmp->type == ICMP6_TIME_EXCEEDED || (icmp->type == ICMP6_UNREACHABLE && icmp->code == NO_ROUTE);
	return icmp->type == ICMP_TIME_EXCEEDED || (icmp->type == ICMP_UNREACHABLE && icmp->code <= HOST_UNREACHABLE);
}

bool vip_ping_take_reply(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f, const struct parsed *p)
{
	struct path_probe message;
	if (!is_icmp(p))
		return false;
	const bool is_error = icmp_kind_of(f->data, p) == ICMP_KIND_ERROR;
	const bool is_ours =
		is_error ? read_quoted_ping(t, f->data, p, &message) : read_signed_ping(t, f->data, p, &message);
	if (!is_ours)
		return false;
	const struct path_note reply = {
		.addr = message.next, .stamp_us = message.stamp_us, .cookie = message.cookie, .is_unroutable = is_error
	};
	if (w->path_answers != nullptr && (!is_error || is_routing_error(f->data, p)))
		(void)path_notes_put(w->path_answers, &reply); // else it counts as lost
	f->verdict = MUX_CONSUMED;
	f->reason = DROP_NONE;
	return true;
}
