#include "hostagent/core/traffic/meters.h"

#include "common/base/check.h"
#include "common/base/counter.h"
#include "common/base/memory.h"
#include "common/model/load.h"

#define FLOWS_WANTED_US 3000000u // longer than a round, even if the worker is late

struct meters *meters_create(uint32_t capacity, struct meter_volumes *volumes)
{
	CHECK(capacity <= TRAFFIC_METERS_MAX);
	struct meters *m = memory_array(1, sizeof *m + (capacity + 1) * sizeof *m->items + sizeof *m->limits);
	if (m != nullptr) {
		m->capacity = capacity;
		m->volumes = volumes;
		m->limits = (struct limit_counts *)&m->items[capacity + 1];
	}
	return m;
}

static void forget_wholes(struct meters *m)
{
	memset(m->volumes->whole_of_port, 0, sizeof m->volumes->whole_of_port);
}

void meters_clear(struct meters *m)
{
	*m = (struct meters){ .capacity = m->capacity, .volumes = m->volumes, .punts = m->punts, .limits = m->limits };
	limit_counts_clear(m->limits);
	forget_wholes(m);
}

static uint16_t *n_of_dip(struct meters *m, struct addr_ref dip)
{
	return &m->n_of_dip[meters_bin_of(dip)];
}

static const struct ground *authorization_of(const struct agent_config *c, struct meter_key key)
{
	struct ground wanted = { .vip = key.vip, .dip = key.dip, .port = key.port, .protocol = key.protocol };
	if (key.kind != TRAFFIC_OF_ENDPOINT)
		wanted.protocol = key.kind == TRAFFIC_OF_SNAT ? AUTHORIZATION_SNAT : AUTHORIZATION_ALL;
	return agent_config_find_authorization(c, &wanted);
}

// Failures at another port of the DIP say nothing of the present one.
static void follow_endpoint(struct meter *meter, const struct agent_config *c)
{
	const struct meter_key k = meter->key;
	const struct agent_endpoint *e = agent_config_find_endpoint(c, k.vip, k.port, k.protocol, k.dip);
	if (e == nullptr || e->dip_port != meter->dip_port)
		meter->evidence = (struct evidence){};
	meter->dip_port = e != nullptr ? e->dip_port : 0;
	const be16 next_port = be16_from((uint16_t)(be16_to(k.port) + 1));
	meter->has_many_ports =
		k.protocol == IP_PROTO_ANY || agent_config_first_port(c, k.vip, next_port, k.protocol) == k.port;
}

static void restart(struct meters *m, uint16_t number, const struct ground *ground)
{
	struct meter *meter = &m->items[number];
	meter->counts = (struct traffic_counts){ .begun = meter->n_pending, .open = meter->counts.open };
	meter->evidence = (struct evidence){};
	meter->load = (struct backend_load){};
	meter->handover = ground != nullptr ? ground->handover : 0;
	for (uint32_t direction = 0; direction < 2; direction++)
		m->volumes->of[number][direction].packets = m->volumes->of[number][direction].bytes = 0;
	if (m->punts != nullptr)
		m->punts[number] = (struct punt_counts){};
}

uint16_t meters_add(struct meters *m, const struct agent_config *c, struct meter_key key)
{
	uint16_t *n_own = n_of_dip(m, key.dip);
	if (m->n >= (*n_own < METERS_FEW ? m->capacity : m->capacity - m->capacity / 4))
		return METER_NONE;
	uint16_t number = m->first_free;
	if (number != METER_NONE)
		m->first_free = m->items[number].next;
	else
		number = (uint16_t)++m->high_water;
	uint16_t *chain = &m->chains[meters_chain_of(key)];
	m->items[number] = (struct meter){ .key = key, .next = *chain };
	*chain = number;
	m->n++;
	++*n_own;
	restart(m, number, authorization_of(c, key));
	follow_endpoint(&m->items[number], c);
	return number;
}

static void end(struct meters *m, uint16_t number)
{
	struct meter *meter = &m->items[number];
	uint16_t *link = &m->chains[meters_chain_of(meter->key)];
	while (*link != number)
		link = &m->items[*link].next;
	*link = meter->next;
	m->n--;
	if (meter->key.kind == TRAFFIC_OF_WHOLE)
		forget_wholes(m);
	--*n_of_dip(m, meter->key.dip);
	*meter = (struct meter){ .next = m->first_free };
	m->first_free = number;
}

void meters_poll(struct meters *m, uint16_t number, const struct agent_config *c, struct mono_time now)
{
	struct meter *meter = &m->items[number];
	if (addr_ref_is_none(meter->key.dip))
		return;
	const struct ground *ground = authorization_of(c, meter->key);
	if (ground != nullptr && ground->handover != meter->handover)
		restart(m, number, ground);
	follow_endpoint(meter, c);
	const bool is_failing =
		ground != nullptr && evidence_evaluate(&meter->evidence, meter->n_pending, now, &meter->failure);
	counter_add(&m->n_failing, (uint64_t)is_failing - meter->is_failing);
	meter->is_failing = is_failing;
	if (is_failing && meter->evidence.wants_flows)
		m->wants_flows_until = mono_add_us(now, FLOWS_WANTED_US);
	if (meter->counts.open == 0)
		meter->failure.other_flow_s = CLIENTS_NEVER;
	if (ground == nullptr && meter->n_flows == 0 && meter->n_unlisted == 0)
		end(m, number);
}

// A meter that waits for its end or restart may be a former owner's.
static bool read_key(const struct meter *meter, const struct agent_config *c, struct traffic_key *ret_key)
{
	const struct meter_key k = meter->key;
	const struct ground *ground = agent_config_lookup_dip(c, k.dip) != AGENT_NO_PORT ? authorization_of(c, k) : nullptr;
	if (ground == nullptr || ground->handover != meter->handover)
		return false;
	*ret_key = (struct traffic_key){ .port = be16_to(k.port), .protocol = k.protocol, .kind = k.kind };
	addr_handles_expand(c->handles, k.vip, ret_key->vip.bytes);
	addr_handles_expand(c->handles, k.dip, ret_key->dip.bytes);
	return true;
}

bool meters_read(const struct meters *m, uint16_t number, const struct agent_config *c, struct traffic_row *ret_row)
{
	if (number > m->high_water || !read_key(&m->items[number], c, &ret_row->key))
		return false;
	ret_row->counts = m->items[number].counts;
	if (ret_row->key.kind == TRAFFIC_OF_WHOLE) // only some of its connections have flows
		ret_row->counts.open = 0;
	ret_row->counts.packets_in = m->volumes->of[number][FLOW_INBOUND].packets;
	ret_row->counts.packets_out = m->volumes->of[number][FLOW_REPLY].packets;
	ret_row->counts.bytes_in = m->volumes->of[number][FLOW_INBOUND].bytes;
	ret_row->counts.bytes_out = m->volumes->of[number][FLOW_REPLY].bytes;
	return true;
}

bool meters_read_failure(const struct meters *m, uint16_t number, const struct agent_config *c,
                         struct dip_failure *ret_failure)
{
	if (number > m->high_water || !m->items[number].is_failing)
		return false;
	*ret_failure = m->items[number].failure;
	return read_key(&m->items[number], c, &ret_failure->report.key);
}
