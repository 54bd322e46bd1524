#include "common/packet/offload/large_watch.h"

#include <stdcountof.h>

#include "common/packet/parse.h"

static const uint32_t PAUSES_MS[] = { [LARGE_WATCH_LOSSES] = 1000, 8000, 64000 };

struct seen {
	const struct tcp_header *tcp; // NULL: something else, or TCP behind extension headers
	uint64_t flow; // the same in both directions
	uint32_t payload_bytes;
};

static struct seen read_frame(const uint8_t *frame, uint32_t n)
{
	const struct seen other = {};
	uint32_t l4_off = ETH_BYTES + IP6_BYTES;
	uint32_t end;
	uint64_t addrs;
	if (n < l4_off) // IPv4 and TCP together are as long
		return other;
	const struct ip4_header *ip4 = (const struct ip4_header *)(frame + ETH_BYTES);
	const struct ip6_header *ip6 = (const struct ip6_header *)(frame + ETH_BYTES);
	if (frame_ether_type(frame) == be16_from(ETHER_IP4) && ip4->protocol == IP_PROTO_TCP) {
		l4_off = ETH_BYTES + (ip4->version_ihl & 0x0fu) * 4u;
		end = ETH_BYTES + be16_to(ip4->total_length);
		addrs = ip4->src ^ ip4->dst;
	} else if (frame_ether_type(frame) == be16_from(ETHER_IP6) && ip6->next_header == IP_PROTO_TCP) {
		end = l4_off + be16_to(ip6->payload_length);
		addrs = load64(ip6->src) ^ load64(ip6->src + 8) ^ load64(ip6->dst) ^ load64(ip6->dst + 8);
	} else {
		return other;
	}
	if (n < l4_off + sizeof(struct tcp_header))
		return other;
	const struct tcp_header *tcp = (const struct tcp_header *)(frame + l4_off);
	const uint32_t payload_off = l4_off + (tcp->data_offset >> 4) * 4u;
	return (struct seen){ .tcp = tcp,
		                  .flow = addrs ^ (uint64_t)(tcp->src_port ^ tcp->dst_port) << 32,
		                  .payload_bytes = end > payload_off ? end - payload_off : 0 };
}

static bool wants_sample(const struct large_watch *w, uint64_t now_ms)
{
	return now_ms - w->sampled_ms >= (w->has_sample ? LARGE_WATCH_SAMPLE_MS : PAUSES_MS[w->n_lost]);
}

bool large_watch_allows(const struct large_watch *w, uint64_t now_ms)
{
	return !large_watch_is_cutting(w) || wants_sample(w, now_ms);
}

void large_watch_on_sent(struct large_watch *w, const uint8_t *frame, uint32_t n)
{
	const struct seen s = read_frame(frame, n);
	if (!w->has_sample || s.tcp == nullptr || s.flow != w->flow || w->seq - be32_to(s.tcp->seq) >= s.payload_bytes)
		return;
	w->has_sample = false;
	if (w->n_lost + 1u < countof(PAUSES_MS))
		w->n_lost++;
}

void large_watch_on_whole(struct large_watch *w, const uint8_t *frame, uint32_t n, uint64_t now_ms)
{
	if (!wants_sample(w, now_ms))
		return;
	const struct seen s = read_frame(frame, n);
	w->sampled_ms = now_ms;
	w->has_sample = s.tcp != nullptr;
	w->flow = s.flow;
	w->seq = w->has_sample ? be32_to(s.tcp->seq) : 0;
}

void large_watch_on_received(struct large_watch *w, const uint8_t *frame, uint32_t n)
{
	const struct seen s = read_frame(frame, n);
	if (!w->has_sample || s.tcp == nullptr || s.flow != w->flow)
		return;
	if ((s.tcp->flags & TCP_RST) != 0) // nothing more will be heard of the sample
		w->has_sample = false;
	if ((s.tcp->flags & TCP_ACK) == 0 || (int32_t)(be32_to(s.tcp->ack) - w->seq) <= 0)
		return;
	w->has_sample = false;
	w->n_lost = 0;
}
