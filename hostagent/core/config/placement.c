#include "hostagent/core/config/placement.h"

#include <string.h>

static uint8_t find_shard(const struct agent_config *c, struct addr_ref dip)
{
	const uint16_t port = agent_config_lookup_dip(c, dip);
	if (port != AGENT_NO_PORT)
		return c->shard_of_port[port];
	const struct agent_move *m = agent_config_lookup_move(c, dip);
	return m != nullptr ? m->shard : NO_SHARD;
}

uint32_t agent_config_shard_of(const struct agent_config *c, struct addr_ref addr)
{
	if (c == nullptr)
		return HOST_SHARD;
	const struct addr_ref dip = agent_config_dip_of_via(c, addr);
	const uint8_t shard = find_shard(c, addr_ref_is_none(dip) ? addr : dip);
	return shard != NO_SHARD ? shard : HOST_SHARD;
}

static bool is_used(const struct agent_config *c, uint16_t port)
{
	return c->ports[port].interface[0] != '\0';
}

static void inherit(struct agent_config *c, const struct agent_config *previous, uint16_t port, struct addr_ref dip)
{
	if (port != AGENT_NO_PORT && c->shard_of_port[port] == NO_SHARD)
		c->shard_of_port[port] = find_shard(previous, dip);
}

static void keep_shards(struct agent_config *c, const struct agent_config *previous)
{
	for (uint16_t i = 0; i < c->n_ports && i < previous->n_ports; i++)
		if (strcmp(c->ports[i].interface, previous->ports[i].interface) == 0)
			c->shard_of_port[i] = previous->shard_of_port[i];
	for (uint32_t i = 0; i < c->n_dips; i++)
		inherit(c, previous, c->dips[i].port, c->dips[i].ref);
	for (uint32_t i = 0; i < c->n_moves; i++)
		inherit(c, previous, c->moves[i].port, c->moves[i].dip);
}

static void spread_new_ports(struct agent_config *c, uint32_t n_shards)
{
	uint32_t n_ports[AGENT_WORKERS_MAX] = {};
	for (uint16_t i = 0; i < c->n_ports; i++)
		if (is_used(c, i) && c->shard_of_port[i] != NO_SHARD)
			n_ports[c->shard_of_port[i]]++;
	for (uint16_t i = 0; i < c->n_ports; i++) {
		if (c->shard_of_port[i] != NO_SHARD)
			continue;
		uint8_t emptiest = 0;
		for (uint32_t shard = 1; shard < n_shards; shard++)
			if (n_ports[shard] < n_ports[emptiest])
				emptiest = (uint8_t)shard;
		c->shard_of_port[i] = emptiest;
		n_ports[emptiest]++;
	}
}

static void place_block(struct agent_config *c, bool is_ip6, uint16_t first_port, uint8_t shard)
{
	if (first_port != 0)
		memset(&c->shard_of_block[is_ip6][first_port / AGENT_BLOCK_UNIT], shard,
		       c->outside[is_ip6].n_block_ports / AGENT_BLOCK_UNIT);
}

// A VM that has left joins the shard of its block's next holder, which then avoids the ports of its connections.
static void place_blocks(struct agent_config *c)
{
	memset(c->shard_of_block, HOST_SHARD, sizeof c->shard_of_block);
	for (const struct agent_move *m = c->moves; m < c->moves + c->n_moves; m++)
		place_block(c, addr_ref_is_ip6(m->dip), m->outside_port, m->shard);
	for (const struct agent_dip *dip = c->dips; dip < c->dips + c->n_dips; dip++)
		if (dip->port != AGENT_NO_PORT)
			place_block(c, !ip_addr_is_v4(&dip->dip), dip->outside_port, c->shard_of_port[dip->port]);
	for (struct agent_move *m = c->moves; m < c->moves + c->n_moves; m++)
		if (m->port == AGENT_NO_PORT && m->outside_port != 0)
			m->shard = c->shard_of_block[addr_ref_is_ip6(m->dip)][m->outside_port / AGENT_BLOCK_UNIT];
}

void agent_config_place(struct agent_config *c, const struct agent_config *previous, uint32_t n_shards)
{
	if (n_shards <= 1)
		return;
	memset(c->shard_of_port, NO_SHARD, c->n_ports);
	if (previous != nullptr)
		keep_shards(c, previous);
	agent_config_place_rest(c, previous, n_shards);
}

void agent_config_place_rest(struct agent_config *c, const struct agent_config *previous, uint32_t n_shards)
{
	for (uint16_t i = 0; i < c->n_ports; i++)
		if (!is_used(c, i) || i == c->machine_port)
			c->shard_of_port[i] = HOST_SHARD;
	spread_new_ports(c, n_shards);
	for (struct agent_move *m = c->moves; m < c->moves + c->n_moves; m++)
		m->shard =
			m->port != AGENT_NO_PORT ? c->shard_of_port[m->port] : (uint8_t)agent_config_shard_of(previous, m->dip);
	place_blocks(c);
}
