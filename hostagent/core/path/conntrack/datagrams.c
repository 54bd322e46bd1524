#include "hostagent/core/path/conntrack/datagrams.h"

#include "common/base/memory.h"
#include "hostagent/core/path/conntrack/review.h"

struct agent_fragments {
	struct fragments tables[2]; // by direction: the same datagram may leave and come in on one host
	uint64_t seed;
	uint32_t next_id;
};

struct agent_fragments *agent_fragments_create(uint32_t n_datagrams, uint64_t seed)
{
	size_t table_bytes = fragments_memory_bytes(n_datagrams);
	struct agent_fragments *f = memory_array(1, sizeof *f + 2 * table_bytes);
	if (f == nullptr)
		return nullptr;
	uint8_t *memory = (uint8_t *)(f + 1);
	f->seed = seed;
	f->next_id = (uint32_t)(seed >> 16);
	for (uint32_t i = 0; i < 2; i++)
		fragments_init(&f->tables[i], n_datagrams, memory + i * table_bytes, hash_mix64(seed + i));
	return f;
}

void agent_fragments_destroy(struct agent_fragments *f)
{
	memory_free(f);
}

// ---- Decisions as the table keeps them ----

// From the lowest bit: 32 of the Identification, or of the hop mark, then the address and the way. Of IPv4, an Identification has 16 bits,
// in whose place the address begins; of IPv6, a name has NAME_BITS. The way is from bit 60 on.
enum { IP4_ID_BITS = 16, IP6_ID_BITS = 32, NAME_BITS = 23, WAY_BIT = 60, IP6_BIT = 63 };

static_assert(ADDR_HANDLES_MAX < 1u << NAME_BITS, "a name fits beside an Identification of IPv6");

static uint64_t pack(const struct fragment_decision *d)
{
	uint64_t way = (uint64_t)d->way << WAY_BIT;
	if (addr_ref_is_ip6(d->addr))
		return d->id | (uint64_t)be32_to(d->addr.value) << IP6_ID_BITS | way | (uint64_t)1 << IP6_BIT;
	return d->id | (uint64_t)d->addr.value << IP4_ID_BITS | way;
}

static struct fragment_decision unpack(uint64_t packed)
{
	enum fragment_way way = (enum fragment_way)(packed >> WAY_BIT & 7);
	if (packed >> IP6_BIT != 0)
		return (struct fragment_decision){ .way = way,
			                               .addr = { be32_from(packed >> IP6_ID_BITS & ((1u << NAME_BITS) - 1)) },
			                               .id = (uint32_t)packed };
	return (struct fragment_decision){ .way = way,
		                               .addr = { (uint32_t)(packed >> IP4_ID_BITS) },
		                               .id = (uint32_t)packed & 0xffff };
}

// ---- Fragments ----

bool datagram_take(struct agent *a, struct packet *p, struct decision *d, struct open_datagram *ret_datagram)
{
	const enum flow_direction direction = packet_direction(p);
	struct fragment f;
	const enum drop_reason reason = fragment_parse(p->frame, &p->ip, &f);
	if (reason != DROP_NONE)
		return decide_drop(d, reason);
	// Several VMs or networks have this source, and each numbers its own datagrams.
	if (direction == FLOW_REPLY ? packet_is_from_vip(p) : packet_is_from_tunnel(p))
		*(p->ip.is_ip6 ? &f.id : &f.src) ^= (uint32_t)hash_mix64(p->dip.value ^ a->fragments->seed);
	const struct fragment_step step = fragments_take(&a->fragments->tables[direction], &f, a->now);
	switch (step.verdict) {
	case FRAGMENT_FIRST:
		*ret_datagram = (struct open_datagram){ .entry = step.datagram, .direction = direction };
		return false;
	case FRAGMENT_KNOWN:
		if (flow_review_outdates(&a->review, step.since, a->now))
			return decide_drop(d, DROP_FRAGMENT);
		p->kind = PACKET_LATER_FRAGMENT;
		p->stored = unpack(step.decision);
		return false;
	case FRAGMENT_WAITS:
		decide_as_is(d, AGENT_HOLD_FRAGMENT);
		d->hold_slot = (uint16_t)(step.slot + FRAGMENT_SLOTS * (uint32_t)direction);
		counter_add(&a->counters.fragments_held, 1);
		counter_add(&a->counters.drops[DROP_FRAGMENT_HOLD_FULL], step.gave_way);
		return true;
	case FRAGMENT_REFUSED: break;
	}
	return decide_drop(d, step.reason);
}

// Datagrams of several VMs leave with one source now, so that their own numbers may meet (RFC 6864 section 5.3.1, RFC 8200 section 4.5):
// they get one of a counter of the agent's, which nobody can guess for a destination (RFC 7739).
static uint32_t new_id(const struct agent_fragments *f, struct addr_ref vip, struct addr_ref remote)
{
	const uint32_t id = f->next_id ^ (uint32_t)hash_mix64(((uint64_t)vip.value << 32 | remote.value) ^ f->seed);
	return addr_ref_is_ip6(vip) ? id : id & 0xffff;
}

void datagram_keep(const struct agent *a, const struct packet *p, struct decision *d, struct open_datagram *datagram)
{
	struct fragment_decision *stored = &datagram->decision;
	const bool is_later_pass = datagram->is_kept;
	datagram->is_kept = true;
	if (is_later_pass || d->reason != DROP_NONE || d->action == ACTION_AS_IS)
		return;
	if (d->action == ACTION_ROUTE && addr_ref_equal(d->way, d->dip)) {
		stored->way = FRAGMENT_SENT_ON;
	} else if (d->action == ACTION_TUNNEL || d->action == ACTION_HAND_OVER) {
		*stored = (struct fragment_decision){ FRAGMENT_SENT_ON, d->next, d->mark };
	} else if (p->origin != FROM_VM && d->flow != nullptr && flow_entry_is_as_is(d->flow)) {
		*stored = (struct fragment_decision){ .way = FRAGMENT_OF_AS_IS_FLOW, .addr = d->dip };
	} else if (p->origin != FROM_VM) {
		stored->way = d->by == BY_WHOLE && d->rewrite == REWRITE_NONE ? FRAGMENT_AS_IT_IS : FRAGMENT_TRANSLATED;
		stored->addr = d->dip;
	} else if (d->rewrite == REWRITE_FLOW || d->rewrite == REWRITE_ADDRESS || d->rewrite == REWRITE_SELF_CALL) {
		const struct addr_ref vip = d->rewrite == REWRITE_ADDRESS ? d->vip : d->flow->vip;
		*stored = (struct fragment_decision){ FRAGMENT_TRANSLATED, vip, new_id(a->fragments, vip, p->ip.dst) };
		d->id = stored->id;
		d->notes |= NOTE_NEW_ID;
	} else if (d->rewrite != REWRITE_NONE) {
		decide_drop(d, DROP_FRAGMENT); // the others cannot follow an answer
	}
}

void datagram_close(struct agent *a, const struct open_datagram *datagram, const struct agent_packet *io)
{
	struct fragments *t = &a->fragments->tables[datagram->direction];
	if (io->verdict == AGENT_HOLD)
		return; // it comes again
	if (io->verdict == AGENT_DROP || io->reason != DROP_NONE) {
		fragments_refuse(t, datagram->entry);
		return;
	}
	a->fragments->next_id += datagram->direction == FLOW_REPLY && datagram->decision.way == FRAGMENT_TRANSLATED;
	fragments_decide(t, datagram->entry, pack(&datagram->decision));
}

bool agent_next_fragment(struct agent *a, struct agent_released *ret_released)
{
	for (uint32_t direction = 0; a->fragments != nullptr && direction < 2; direction++) {
		struct fragment_released r;
		if (!fragments_next_released(&a->fragments->tables[direction], &r))
			continue;
		*ret_released = (struct agent_released){ .slot = (uint16_t)(r.slot + FRAGMENT_SLOTS * direction),
			                                     .reason = r.reason,
			                                     .decision = unpack(r.decision) };
		return true;
	}
	return false;
}

void agent_expire_fragments(struct agent *a, struct mono_time now)
{
	for (uint32_t direction = 0; a->fragments != nullptr && direction < 2; direction++)
		fragments_expire(&a->fragments->tables[direction], now);
}
