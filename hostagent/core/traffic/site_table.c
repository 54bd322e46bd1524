#include "hostagent/core/traffic/site_table.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/check.h"

// RFC 1918, RFC 6598, RFC 4193, and the link-local prefixes.
static const char *const unrouted[] = { "10.0.0.0/8",     "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10",
	                                    "169.254.0.0/16", "fc00::/8",      "fd00::/8",       "fe80::/10" };

struct site_build {
	struct site_table *table;
	uint32_t n_omitted;
};

static struct cache_prefix convert_prefix(const struct ip_prefix *prefix)
{
	const uint32_t bits = ip_addr_is_v4(&prefix->addr) ? 96u + prefix->bits : prefix->bits;
	uint8_t mask[sizeof prefix->addr.bytes] = {};
	struct cache_prefix p;
	memset(mask, 0xff, bits / 8);
	if (bits % 8 != 0)
		mask[bits / 8] = (uint8_t)(0xff00 >> bits % 8);
	memcpy(p.addr, prefix->addr.bytes, sizeof p.addr);
	memcpy(p.mask, mask, sizeof p.mask);
	return p;
}

static bool is_covered(const struct site_table *t, const struct cache_prefix *p, bool is_ip6)
{
	for (const struct cache_prefix *q = t->prefixes[is_ip6]; q < t->prefixes[is_ip6] + t->n_prefixes[is_ip6]; q++) {
		const uint64_t is_longer = (q->mask[0] & ~p->mask[0]) | (q->mask[1] & ~p->mask[1]);
		if (is_longer == 0 && (p->addr[0] & q->mask[0]) == q->addr[0] && (p->addr[1] & q->mask[1]) == q->addr[1])
			return true;
	}
	return false;
}

// A prefix such as 0.0.0.0/0 turns SNAT off, and does not claim that the Internet is a part of the site.
static void add_prefix(struct site_build *b, const struct ip_prefix *prefix)
{
	struct site_table *t = b->table;
	const bool is_ip6 = !ip_addr_is_v4(&prefix->addr);
	const struct cache_prefix p = convert_prefix(prefix);
	enum site_share *share = &t->first_bytes[is_ip6][cache_first_byte(p.addr, is_ip6)];
	if (prefix->bits < 8 || *share == SITE_HAS_ALL || is_covered(t, &p, is_ip6))
		return;
	if (prefix->bits == 8) {
		*share = SITE_HAS_ALL;
	} else if (t->n_prefixes[is_ip6] < SITE_PREFIXES) {
		*share = SITE_HAS_SOME;
		t->prefixes[is_ip6][t->n_prefixes[is_ip6]++] = p;
	} else {
		b->n_omitted++;
	}
}

static void add_prefixes(struct site_build *b, const struct ip_prefix *prefixes, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		add_prefix(b, &prefixes[i]);
}

static void add_address(struct site_build *b, const struct ip_addr *addr)
{
	struct site_table *t = b->table;
	const bool is_ip6 = !ip_addr_is_v4(addr);
	uint64_t words[2];
	memcpy(words, addr->bytes, sizeof words);
	if (ip_addr_is_unspecified(addr) || site_table_zone_of(t, words, is_ip6) == USAGE_SITE)
		return;
	const uint64_t hash = site_hash(words);
	for (uint32_t probe = 0; probe < SITE_PROBES; probe++) {
		uint64_t *slot = &t->slots[site_slot_of(hash, probe)];
		if (*slot == 0) {
			*slot = hash;
			t->first_bytes[is_ip6][cache_first_byte(words, is_ip6)] = SITE_HAS_SOME;
			return;
		}
	}
	b->n_omitted++;
}

static void add_nodes(struct site_build *b, const struct paged_array *nodes)
{
	for (uint32_t i = 0; i < nodes->n; i++) {
		const struct node_info *node = store_at(nodes, i);
		add_prefixes(b, node->prefixes, node->n_prefixes);
		add_address(b, &node->addr);
		add_address(b, &node->addr6);
	}
}

uint32_t site_table_build(struct site_table *t, const struct store *store)
{
	const struct cluster_settings *s = &store->settings;
	struct site_build b = { .table = t };
	memset(t, 0, sizeof *t);
	for (size_t i = 0; i < countof(unrouted); i++) {
		struct ip_prefix prefix;
		CHECK(ip_prefix_parse(unrouted[i], &prefix, nullptr) == 0);
		add_prefix(&b, &prefix);
	}
	add_prefixes(&b, s->network_prefixes, s->n_network_prefixes);
	add_prefixes(&b, s->no_snat, s->n_no_snat);
	add_prefixes(&b, s->host_prefixes, s->n_host_prefixes);
	add_prefixes(&b, s->fastpath, s->n_fastpath);
	add_nodes(&b, &store->muxes);
	add_nodes(&b, &store->hosts);
	for (uint32_t i = 0; i < store->dips.n; i++)
		add_address(&b, &store_dip(store, i)->dip);
	for (uint32_t i = 0; i < store->policies.n; i++) // these include the other VMs of the tenants here
		add_address(&b, &((const struct dip_policy *)store_at(&store->policies, i))->dip);
	return b.n_omitted;
}
