#include "manager/core/networks/block_index.h"

#include "common/model/pools/addr_range.h"

void block_index_fini(struct block_index *x)
{
	object_index_fini(&x->networks);
	object_index_fini(&x->taken);
	addr_index_fini(&x->gaps);
}

static struct ip_addr address_before(struct ip_addr addr)
{
	for (size_t i = sizeof addr.bytes; i > 0 && addr.bytes[i - 1]-- == 0;)
		i--;
	return addr;
}

static struct ip_addr address_after(const struct ip_prefix *block)
{
	const struct ip_addr last = addr_range_of_prefix(block).last;
	return addr_range_at(&(struct addr_range){ last, last }, 1);
}

// The object of the first block that ends at the address or behind it; NULL: none.
static const void *seek_block(const struct object_index *index, const struct ip_addr *addr)
{
	struct object_walk walk = object_index_at(index, addr);
	memset(&walk.last, UINT8_MAX, sizeof walk.last);
	return object_walk_next(&walk);
}

static bool is_taken(const struct block_index *x, const struct ip_addr *addr)
{
	const struct ip_prefix *block = seek_block(&x->taken, addr);
	return block != nullptr && ip_prefix_contains(block, addr);
}

static int update_gap(struct block_index *x, struct ip_addr addr)
{
	const struct ip_addr before = address_before(addr);
	if (is_taken(x, &before) && !is_taken(x, &addr))
		return addr_index_insert(&x->gaps, 0, &addr);
	addr_index_remove(&x->gaps, 0, &addr);
	return 0;
}

// `network` is NULL for a resting block.
static int link_block(struct block_index *x, const struct ip_prefix *block, const struct network *network, int sign)
{
	const struct ip_addr last = addr_range_of_prefix(block).last;
	if (block->bits == 0) // the rest after a restore (network_rules.h)
		return 0;
	if (network != nullptr && object_index_link(&x->networks, &last, network, sign) != 0)
		return ERR_NO_MEMORY;
	if (object_index_link(&x->taken, &last, block, sign) != 0 || update_gap(x, block->addr) != 0)
		return ERR_NO_MEMORY;
	return update_gap(x, address_after(block));
}

int block_index_link(struct block_index *x, enum object_kind kind, const void *object, int sign)
{
	const struct network *network = object;
	if (kind == OBJECT_BLOCK_REST)
		return link_block(x, &((const struct block_rest *)object)->block, nullptr, sign);
	for (uint32_t i = 0; kind == OBJECT_NETWORK && i < network->n_blocks; i++)
		if (link_block(x, &network->blocks[i], network, sign) != 0)
			return ERR_NO_MEMORY;
	return 0;
}

const struct network *block_index_lookup(const struct block_index *x, const struct ip_addr *dip)
{
	const struct network *network = seek_block(&x->networks, dip);
	return network != nullptr && network_find_block(network, dip) >= 0 ? network : nullptr;
}

// Moves *from past whatever is in the way of `block`, or to all ones if no gap follows. False: nothing is in its way.
static bool skip_taken(const struct block_index *x, const struct network *network, const struct ip_prefix *block,
                       struct ip_addr *from)
{
	const struct ip_prefix *taken = seek_block(&x->taken, &block->addr);
	if (taken != nullptr && ip_prefix_overlaps(taken, block)) {
		const struct ip_addr after = address_after(taken);
		const struct ip_addr *gap = addr_index_at(&x->gaps, 0, addr_index_rank(&x->gaps, 0, &after));
		memset(from, UINT8_MAX, sizeof *from);
		if (gap != nullptr)
			*from = *gap;
		return true;
	}
	for (uint32_t i = 0; i < network->n_blocks; i++) {
		if (network->blocks[i].bits != 0 && ip_prefix_overlaps(&network->blocks[i], block)) {
			*from = address_after(&network->blocks[i]);
			return true;
		}
	}
	return false;
}

bool block_index_find_free(const struct block_index *x, const struct cluster_settings *settings,
                           const struct network *network, uint32_t i, struct ip_prefix *ret_block)
{
	const struct ip_prefix *subnet = &network->subnets[i];
	for (uint32_t k = 0; k < settings->n_network_prefixes; k++) {
		const struct ip_prefix *prefix = &settings->network_prefixes[k];
		struct ip_prefix block = { prefix->addr, subnet->bits };
		if (!ip_addr_is_same_family(&prefix->addr, &subnet->addr) || prefix->bits > subnet->bits)
			continue;
		while (ip_prefix_contains(prefix, &block.addr)) {
			if (!ip_prefix_is_clean(&block)) {
				block.addr = address_after(&block);
			} else if (!skip_taken(x, network, &block, &block.addr)) {
				*ret_block = block;
				return true;
			}
		}
	}
	return false;
}
