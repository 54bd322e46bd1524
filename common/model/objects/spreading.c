#include "common/model/objects/spreading.h"

#include <string.h>

#include "common/model/objects/covered.h"
#include "common/model/replay/old_schemas.h"

#define SPREADING_ROW(id, word, text) { word, text },
static const struct {
	const char *word;
	const char *text;
} rows[SPREADING_END] = { SPREADINGS(SPREADING_ROW) };

const char *spreading_word(enum spreading state)
{
	return rows[state].word;
}

const char *spreading_describe(const char *word)
{
	for (int i = 0; i < SPREADING_END; i++)
		if (strcmp(rows[i].word, word) == 0)
			return rows[i].text;
	return word;
}

enum spreading spreading_check_site(const struct store *s, bool is_shared)
{
	if (!is_shared)
		return SPREADING_DEDICATED;
	if (!spreading_resolve(s, s->settings.spread))
		return SPREADING_OFF;
	return s->muxes.n > SPREADING_MUXES_MAX ? SPREADING_MANY_MUXES : SPREADING_ON;
}

// The address's last 10 bits choose a block of 169.254.64.0/18 or fe80::a9fe:4000/114. Muxes may share a block, since
// nothing is ever sent to it.
static struct ip_prefix link_local_block(const struct ip_addr *own)
{
	static const struct ip_prefix first4 = { { { [10] = 0xff, 0xff, 169, 254, 64, 0 } }, 28 };
	static const struct ip_prefix first6 = { { { 0xfe, 0x80, [12] = 169, 254, 64, 0 } }, 124 };
	const uint32_t offset = (own->bytes[14] % 4u * 256 + own->bytes[15]) * ENCAP_SOURCES_MAX;
	struct ip_prefix block = ip_addr_is_v4(own) ? first4 : first6;
	block.addr.bytes[14] |= (uint8_t)(offset >> 8);
	block.addr.bytes[15] = (uint8_t)offset;
	return block;
}

bool spreading_has_link_local(const struct node_info *mux)
{
	const struct ip_prefix block = link_local_block(&mux->addr);
	return mux->n_encap_sources > 0 && ip_prefix_compare(&mux->encap_sources[0], &block) == 0;
}

bool spreading_add_sources(struct node_info *mux)
{
	if (mux->n_encap_sources > 0 || !mux->is_shared)
		return false;
	mux->encap_sources[mux->n_encap_sources++] = link_local_block(&mux->addr);
	if (!ip_addr_is_unspecified(&mux->addr6))
		mux->encap_sources[mux->n_encap_sources++] = link_local_block(&mux->addr6);
	return true;
}

bool spreading_assign_sources(const struct store *s, struct node_info *mux)
{
	if (replays_before(s, SCHEMA_NAMES) || spreading_check_site(s, mux->is_shared) != SPREADING_ON)
		return false;
	return spreading_add_sources(mux);
}

// Without BGP, each machine has an on-link route to the private networks.
static bool is_on_link(const struct store *s, const struct ip_prefix *subnet, const struct ip_addr *addr)
{
	if (ip_prefix_contains(subnet, addr))
		return true;
	return s->settings.announces_on_segment && network_prefixes_contain(&s->settings, addr);
}

const struct dip_info *spreading_find_routed_dip(const struct store *s, const struct ip_prefix *subnet)
{
	for (uint32_t i = 0; i < s->dips.n; i++) {
		const struct dip_info *dip = store_dip(s, i);
		const struct ip_addr *tunnel_dst = dip_info_has_via(dip) ? &dip->via : &dip->dip;
		if (ip_addr_is_v4(tunnel_dst) && !is_on_link(s, subnet, tunnel_dst))
			return dip;
	}
	return nullptr;
}
