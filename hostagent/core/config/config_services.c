// Builds two sorted lists of a snapshot (config.h). The first has the connectionless services by their DIP's port. Such
// a server may send first, and the agent must then find the endpoint that it sends for. The second has the endpoints
// with a range of ports, which a hash table cannot find.
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/sorted.h"
#include "hostagent/core/config/config_build.h"

static uint64_t order_of(struct addr_ref addr, uint16_t port, uint8_t protocol)
{
	return (uint64_t)addr.value << 32 | (uint64_t)protocol << 16 | port;
}

static uint64_t service_order(const struct agent_service *s)
{
	return order_of(s->endpoint.dip, s->endpoint.dip_port, s->endpoint.protocol);
}

static int compare_services(const void *a, const void *b)
{
	uint64_t x = service_order(a);
	uint64_t y = service_order(b);
	return x < y ? -1 : x > y;
}

// Returns the index of the first service that does not sort before `order`.
static uint32_t find_first_service(const struct agent_services *s, uint64_t order)
{
	uint32_t low = 0;
	uint32_t high = s->n;
	while (low < high) {
		uint32_t middle = (low + high) / 2;
		if (service_order(&s->list[middle]) < order)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static const struct agent_service *find_between(const struct agent_services *s, uint64_t least, uint64_t most,
                                                uint32_t *ret_n)
{
	const uint32_t first = find_first_service(s, least);
	uint32_t n = 0;
	while (first + n < s->n && n < AGENT_SERVICES_MAX && service_order(&s->list[first + n]) <= most)
		n++;
	*ret_n = n;
	return &s->list[first];
}

const struct agent_service *agent_config_find_services(const struct agent_config *c, struct addr_ref dip, be16 dip_port,
                                                       uint8_t protocol, uint32_t *ret_n)
{
	const uint64_t order = order_of(dip, dip_port, protocol);
	return find_between(&c->services, order, order, ret_n);
}

const struct agent_service *agent_config_find_udp_services(const struct agent_config *c, struct addr_ref dip,
                                                           uint32_t *ret_n)
{
	return find_between(&c->services, order_of(dip, 1, IP_PROTO_UDP), order_of(dip, UINT16_MAX, IP_PROTO_UDP), ret_n);
}

uint32_t agent_config_count_users(const struct agent_config *c, struct addr_ref dip, be16 dip_port, uint8_t protocol,
                                  struct agent_endpoint *ret_endpoint)
{
	const struct agent_endpoint *single = agent_config_lookup_service(c, dip, dip_port, protocol);
	uint32_t n_users = single != nullptr ? single->n_users : 0;
	uint32_t n = 0;
	const struct agent_service *ranges =
		c->ranges.n > 0 ? agent_config_find_services(c, dip, 0, protocol, &n) : nullptr;
	if (single != nullptr)
		*ret_endpoint = *single;
	for (uint32_t i = 0; i < n; i++) {
		if (ranges[i].last_port == 0 || ranges[i].endpoint.as_is || !agent_service_has_in_range(&ranges[i], dip_port))
			continue;
		*ret_endpoint = ranges[i].endpoint;
		ret_endpoint->vip_port = ret_endpoint->dip_port = dip_port;
		n_users++;
	}
	return n_users;
}

bool agent_config_has_service(const struct agent_config *c, struct addr_ref dip)
{
	const uint32_t i = find_first_service(&c->services, order_of(dip, 0, 0));
	return i < c->services.n && addr_ref_equal(c->services.list[i].endpoint.dip, dip);
}

// Inserts a service in its sorted place. While a new snapshot is built, appends it instead, and config_end_services
// sorts the list.
static void insert_service(struct config_build *b, const struct agent_service *service)
{
	struct agent_services *s = &b->config->services;
	struct agent_service *list = memory_grow(s->list, s->n, &s->capacity, sizeof *list);
	if (list == nullptr) {
		access_list_unref(service->access);
		config_note(b, ERR_NO_MEMORY);
		return;
	}
	s->list = list;
	const uint32_t at = b->is_new ? s->n : find_first_service(s, service_order(service));
	memmove(list + at + 1, list + at, (s->n - at) * sizeof *list);
	list[at] = *service;
	s->n++;
}

static void remove_service(struct agent_services *s, const struct agent_endpoint *e)
{
	uint32_t at = find_first_service(s, order_of(e->dip, e->dip_port, e->protocol));
	// NOLINTNEXTLINE(bugprone-suspicious-memory-comparison): n_users and protocol cover all bits of the union
	while (memcmp(&s->list[at].endpoint, e, sizeof *e) != 0)
		at++;
	access_list_unref(s->list[at].access);
	memmove(s->list + at, s->list + at + 1, (s->n - at - 1) * sizeof *s->list);
	s->n--;
}

void config_count_service(struct config_build *b, const struct agent_service *service, int by)
{
	if (service->endpoint.protocol == IP_PROTO_TCP && service->last_port == 0)
		return;
	if (by < 0) {
		remove_service(&b->config->services, &service->endpoint);
		return;
	}
	if (service->access != nullptr)
		(void)access_list_ref(service->access);
	insert_service(b, service);
}

// ---- Ranges, by the VIP's port ----

static int compare_to_range(const void *place, const void *range)
{
	return *(const uint64_t *)place <= ((const struct agent_range *)range)->last ? -1 : 1;
}

// Returns the index of the first range that does not end before `place`.
static uint32_t find_range(const struct agent_ranges *r, uint64_t place)
{
	bool found;
	return sorted_find(&place, r->list, r->n, sizeof *r->list, compare_to_range, &found);
}

be16 agent_config_first_port(const struct agent_config *c, struct addr_ref vip, be16 vip_port, uint8_t protocol)
{
	const uint64_t place = order_of(vip, be16_to(vip_port), protocol);
	const uint32_t at = find_range(&c->ranges, place);
	return at < c->ranges.n && c->ranges.list[at].first <= place ? be16_from((uint16_t)c->ranges.list[at].first)
	                                                             : vip_port;
}

void config_count_range(struct config_build *b, const struct ip_addr *vip, const struct endpoint *e, int by)
{
	struct agent_ranges *r = &b->config->ranges;
	const struct addr_ref ref = config_handle(b, vip);
	const struct agent_range range = { order_of(ref, e->port, e->protocol), order_of(ref, e->last_port, e->protocol) };
	if (e->last_port <= e->port || b->code != 0)
		return;
	const uint32_t at = find_range(r, range.first);
	if (by < 0) {
		r->n--;
		memmove(r->list + at, r->list + at + 1, (r->n - at) * sizeof *r->list);
		return;
	}
	struct agent_range *list = memory_grow(r->list, r->n, &r->capacity, sizeof *list);
	if (list == nullptr) {
		config_note(b, ERR_NO_MEMORY);
		return;
	}
	memmove(list + at + 1, list + at, (r->n++ - at) * sizeof *list);
	list[at] = range;
	r->list = list;
}

// ---- Life ----

void config_end_services(struct config_build *b)
{
	struct agent_services *s = &b->config->services;
	if (b->is_new && s->n > 0)
		qsort(s->list, s->n, sizeof *s->list, compare_services);
}

void config_fini_services(struct agent_config *c)
{
	for (uint32_t i = 0; i < c->services.n; i++)
		access_list_unref(c->services.list[i].access);
	memory_free(c->services.list);
	memory_free(c->ranges.list);
}
