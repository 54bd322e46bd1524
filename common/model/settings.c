#include "common/model/settings.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/scope.h"
#include "common/model/fields.h"
#include "common/model/limits.h"

struct cluster_settings cluster_settings_default(void)
{
	static const struct {
		uint8_t addr[4];
		uint8_t bits;
	} inside[] = { { { 10, 0, 0, 0 }, 8 },
		           { { 100, 64, 0, 0 }, 10 },
		           { { 169, 254, 0, 0 }, 16 },
		           { { 172, 16, 0, 0 }, 12 },
		           { { 192, 168, 0, 0 }, 16 } };
	struct cluster_settings s = { 0 };
	fields_set_defaults(&settings_record, &s);
	for (uint32_t i = 0; i < sizeof inside / sizeof *inside; i++)
		s.no_snat[s.n_no_snat++] =
			(struct ip_prefix){ .addr = ip_addr_from_v4(load32(inside[i].addr)), .bits = inside[i].bits };
	return s;
}

static int compare_prefixes(const void *a, const void *b)
{
	return ip_prefix_compare(a, b);
}

// A list that has room for `limit`; what is behind its end becomes 0.
static int validate_prefixes(const char *field, struct ip_prefix *list, uint32_t n, uint32_t limit, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	for (uint32_t i = 0; i < n; i++) {
		const struct ip_prefix *p = &list[i];
		if (p->bits > (ip_addr_is_v4(&p->addr) ? 32 : 128))
			return error_set(err, ERR_INVALID, "%s[%u]: /%u is longer than the address", field, i, p->bits);
		if (!ip_prefix_is_clean(p))
			return error_set(err, ERR_INVALID, "%s[%u]: %s/%u has bits beyond its length", field, i,
			                 ip_addr_format(&p->addr, text), p->bits);
	}
	qsort(list, n, sizeof *list, compare_prefixes);
	for (uint32_t i = 1; i < n; i++)
		if (compare_prefixes(&list[i - 1], &list[i]) == 0)
			return error_set(err, ERR_INVALID, "%s: %s/%u is listed twice", field, ip_addr_format(&list[i].addr, text),
			                 list[i].bits);
	memset(list + n, 0, (limit - n) * sizeof *list);
	return 0;
}

// A slip such as 0.0.0.0/0 would wall every VM in, and let anybody send encapsulated packets.
static int validate_host_prefixes(struct cluster_settings *s, struct error *err)
{
	for (uint32_t i = 0; i < s->n_host_prefixes; i++) {
		const char *problem = ip_addr_problem(&s->host_prefixes[i].addr);
		if (s->host_prefixes[i].bits < HOST_PREFIX_BITS_MIN)
			return error_set(err, ERR_INVALID, "hosts.prefixes[%u]: must be /%d or longer, got /%u", i,
			                 HOST_PREFIX_BITS_MIN, s->host_prefixes[i].bits);
		if (problem != NULL)
			return error_set(err, ERR_INVALID, "hosts.prefixes[%u]: no host can have its first address: %s", i,
			                 problem);
	}
	return validate_prefixes("hosts.prefixes", s->host_prefixes, s->n_host_prefixes, LIMIT_HOST_PREFIXES, err);
}

// Hosts drop what strangers send to these prefixes, so a slip such as 0.0.0.0/0 would cut every VM off.
static int validate_network_prefixes(struct cluster_settings *s, struct error *err)
{
	char text[IP_PREFIX_TEXT_BYTES];
	char other[IP_PREFIX_TEXT_BYTES];
	for (uint32_t i = 0; i < s->n_network_prefixes; i++) {
		const struct ip_prefix *p = &s->network_prefixes[i];
		const char *problem = ip_addr_problem(&p->addr);
		const int most = ip_addr_is_v4(&p->addr) ? SUBNET4_BITS_MAX : SUBNET6_BITS;
		if (p->bits < HOST_PREFIX_BITS_MIN || p->bits > most)
			return error_set(err, ERR_INVALID, "networks.prefixes[%u]: must be /%d to /%d, got /%u", i,
			                 HOST_PREFIX_BITS_MIN, most, p->bits);
		if (problem != NULL)
			return error_set(err, ERR_INVALID, "networks.prefixes[%u]: no VM can have its first address: %s", i,
			                 problem);
		for (uint32_t k = 0; k < i; k++)
			if (ip_prefix_overlaps(p, &s->network_prefixes[k]))
				return error_set(err, ERR_INVALID, "networks.prefixes[%u]: %s overlaps %s", i,
				                 ip_prefix_format(p, text), ip_prefix_format(&s->network_prefixes[k], other));
	}
	return validate_prefixes("networks.prefixes", s->network_prefixes, s->n_network_prefixes, LIMIT_NETWORK_PREFIXES,
	                         err);
}

static int validate_open(const struct cluster_settings *s, struct error *err)
{
	for (uint32_t i = 0; i < s->n_open; i++) {
		const struct traffic *t = &s->open[i].traffic;
		const int code = t->peers.is_set ? traffic_validate(t, err) : error_set(err, ERR_INVALID, "prefix: is missing");
		if (code != 0) {
			(void)error_prefix(err, "walls.open[%u].", i);
			return code;
		}
	}
	return 0;
}

// An entry that names nothing would match every connection of every VM, which is most likely a slip.
static int validate_rule(const char *field, uint32_t i, const struct traffic *t, struct error *err)
{
	if (!t->peers.is_set && t->protocol == TRAFFIC_ANY && t->first_port == 0)
		return error_set(err, ERR_INVALID, "%s[%u]: would match every connection; name a protocol or a prefix", field,
		                 i);
	return traffic_validate(t, err) == 0 ? 0 : error_prefix(err, "%s[%u].", field, i);
}

static int validate_blocked(const struct cluster_settings *s, struct error *err)
{
	for (uint32_t i = 0; i < s->n_blocked; i++)
		TRY(validate_rule("walls.blocked", i, &s->blocked[i].traffic, err));
	for (uint32_t i = 0; i < s->n_exempt; i++)
		TRY(validate_rule("walls.exempt", i, &s->exempt[i].traffic, err));
	return 0;
}

const struct ip_prefix *cluster_settings_network_prefix(const struct cluster_settings *s, const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < s->n_network_prefixes; i++)
		if (ip_prefix_contains(&s->network_prefixes[i], addr))
			return &s->network_prefixes[i];
	return NULL;
}

int cluster_settings_find_resolver(const struct cluster_settings *s, const struct ip_addr *address)
{
	for (uint32_t i = 0; i < s->n_resolvers; i++)
		if (ip_addr_equal(&s->resolvers[i].address, address))
			return (int)i;
	return -1;
}

static int validate_resolvers(const struct cluster_settings *s, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	uint32_t n_of_family[2] = { 0 };
	for (uint32_t i = 0; i < s->n_resolvers; i++) {
		const struct ip_addr *address = &s->resolvers[i].address;
		const char *problem = ip_addr_problem(address);
		for (uint32_t k = 0; k < s->n_network_prefixes; k++)
			if (ip_prefix_contains(&s->network_prefixes[k], address))
				problem = "it lies in networks.prefixes";
		if (++n_of_family[ip_addr_is_v4(address)] > LIMIT_RESOLVERS / 2)
			problem = "DHCP announces only two resolvers of each family";
		if (cluster_settings_find_resolver(s, address) != (int)i)
			problem = "it is listed twice";
		if (problem != NULL)
			return error_set(err, ERR_INVALID, "networks.resolvers[%u]: %s cannot be used: %s", i,
			                 ip_addr_format(address, text), problem);
	}
	return 0;
}

static int validate_locators(const struct cluster_settings *s, struct error *err)
{
	if (!s->has_locators || !s->announces_on_segment)
		return 0;
	return error_set(err, ERR_INVALID,
	                 "networks.locators: needs muxes that announce by BGP, but vips.announce is \"segment\". Members "
	                 "need no routes on a segment, so set networks.locators=false");
}

int cluster_settings_validate(struct cluster_settings *s, struct error *err)
{
	int code = fields_check(&settings_record, s, err);
	if (code == 0)
		code = validate_prefixes("snat.never", s->no_snat, s->n_no_snat, LIMIT_NO_SNAT_PREFIXES, err);
	if (code == 0)
		code = validate_prefixes("fastpath.prefixes", s->fastpath, s->n_fastpath, LIMIT_FASTPATH_PREFIXES, err);
	if (code == 0)
		code = validate_prefixes("walls.prefixes", s->closed, s->n_closed, LIMIT_CLOSED_PREFIXES, err);
	if (code == 0)
		code = validate_host_prefixes(s, err);
	if (code == 0)
		code = validate_network_prefixes(s, err);
	if (code == 0)
		code = validate_resolvers(s, err);
	if (code == 0)
		code = validate_locators(s, err);
	if (code == 0)
		code = validate_blocked(s, err);
	return code != 0 ? code : validate_open(s, err);
}

bool cluster_settings_equal(const struct cluster_settings *a, const struct cluster_settings *b)
{
	return fields_equal(&settings_record, a, b);
}

struct ip_prefix cluster_settings_link_local(void)
{
	return (struct ip_prefix){ .addr = ip_addr_from_v4(be32_from(0xa9fe0000u)), .bits = 16 };
}
