#include "hostagent/core/services/refusers.h"

static struct refuser *slot_of(struct refusers *r, const struct flow_entry *flow)
{
	const uint64_t key = ((uint64_t)flow->vip.value << 32 | flow->dip.value) ^ flow->vip_port;
	return &r->slots[hash_mix64(key) % REFUSERS_SLOTS];
}

static bool is_of(const struct refuser *s, const struct flow_entry *flow)
{
	return s->n_clients > 0 && addr_ref_equal(s->vip, flow->vip) && addr_ref_equal(s->dip, flow->dip) &&
	       s->vip_port == flow->vip_port;
}

bool refusers_on_refused(struct refusers *r, const struct flow_entry *flow, struct mono_time now)
{
	struct refuser *s = slot_of(r, flow);
	if (s->n_clients == REFUSERS_CLIENTS)
		return false;
	if (s->n_clients == 0 || mono_elapsed_us(s->since, now) >= REFUSERS_WINDOW_US) {
		r->n_used += s->n_clients == 0;
		*s = (struct refuser){ .vip = flow->vip, .dip = flow->dip, .vip_port = flow->vip_port, .since = now };
	} else if (!is_of(s, flow)) {
		return false;
	}
	for (uint32_t i = 0; i < s->n_clients; i++)
		if (addr_ref_equal(s->clients[i], flow->remote))
			return false;
	s->clients[s->n_clients++] = flow->remote;
	r->n_due += s->n_clients == REFUSERS_CLIENTS;
	return s->n_clients == REFUSERS_CLIENTS;
}

void refusers_on_answered(struct refusers *r, const struct flow_entry *flow)
{
	struct refuser *s = slot_of(r, flow);
	if (!is_of(s, flow) || s->n_clients == REFUSERS_CLIENTS)
		return;
	s->n_clients = 0;
	r->n_used--;
}

bool refusers_next_report(struct refusers *r, struct snat_report *ret_report)
{
	if (r->n_due == 0)
		return false;
	struct refuser *s = r->slots;
	while (s->n_clients != REFUSERS_CLIENTS)
		s++;
	*ret_report = (struct snat_report){ .kind = SNAT_REPORT_REFUSING,
		                                .vip = s->vip,
		                                .dip = s->dip,
		                                .protocol = IP_PROTO_UDP,
		                                .first_port = be16_to(s->vip_port) };
	s->n_clients = 0;
	r->n_used--;
	r->n_due--;
	return true;
}
