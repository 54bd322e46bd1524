#include "common/wire/membership.h"

#define MEMBERSHIP_MAGIC 0x414e4d42u // "ANMB"
#define MEMBERSHIP_FORMAT 1

struct membership_wire { // numbers are in network byte order
	be32 magic;
	uint8_t format;
	uint8_t is_denial;
	uint8_t is_mux;
	uint8_t reserved;
	uint64_t cluster_id;
	uint64_t nonce;
	uint64_t version;
	struct ip_addr addr;
	char name[NAME_BYTES];
};

static_assert(sizeof(struct membership_wire) == MEMBERSHIP_BYTES, "a membership message on the wire");

void membership_encode(const struct membership_message *m, uint8_t bytes[MEMBERSHIP_BYTES])
{
	struct membership_wire w = { .magic = be32_from(MEMBERSHIP_MAGIC),
		                         .format = MEMBERSHIP_FORMAT,
		                         .is_denial = m->is_denial,
		                         .is_mux = m->is_mux,
		                         .cluster_id = __builtin_bswap64(m->cluster_id),
		                         .nonce = __builtin_bswap64(m->nonce),
		                         .version = __builtin_bswap64(m->version),
		                         .addr = m->addr };
	memcpy(w.name, m->name, strnlen(m->name, sizeof w.name - 1));
	memcpy(bytes, &w, sizeof w);
}

bool membership_decode(const uint8_t *bytes, size_t n, struct membership_message *ret_message)
{
	struct membership_wire w;
	if (n != sizeof w)
		return false;
	memcpy(&w, bytes, sizeof w);
	if (w.magic != be32_from(MEMBERSHIP_MAGIC) || w.format != MEMBERSHIP_FORMAT || w.is_denial > 1 || w.is_mux > 1)
		return false;
	if (w.name[sizeof w.name - 1] != '\0' || !text_is_name(w.name))
		return false;
	*ret_message = (struct membership_message){ .is_denial = w.is_denial,
		                                        .is_mux = w.is_mux,
		                                        .cluster_id = __builtin_bswap64(w.cluster_id),
		                                        .nonce = __builtin_bswap64(w.nonce),
		                                        .version = __builtin_bswap64(w.version),
		                                        .addr = w.addr };
	memcpy(ret_message->name, w.name, strlen(w.name));
	return true;
}

bool membership_deny(const struct store *store, struct membership_message *m)
{
	if (m->is_denial || store->version == 0 || m->cluster_id != store->cluster.cluster_id)
		return false;
	const struct node_info *node = m->is_mux ? store_lookup_mux(store, m->name) : store_lookup_host(store, m->name);
	if (node != nullptr && !node->is_revoked && ip_addr_equal(&node->addr, &m->addr))
		return false;
	m->is_denial = true;
	m->version = store->version;
	return true;
}
