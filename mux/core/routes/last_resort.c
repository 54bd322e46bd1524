#include "mux/core/routes/last_resort.h"

struct tally {
	uint32_t n_lost;
	uint32_t n_serving;
};

static void count_peers(const struct election *e, struct tally *tally)
{
	for (const struct election_peer *p = e->peers; p < e->peers + e->n_peers; p++) {
		tally->n_lost += !p->is_alive;
		tally->n_serving += p->is_alive && p->last.level == HELLO_SERVING;
	}
}

static void count_servers(const struct avoidance *avoidance, const struct store *store, struct tally *tally)
{
	for (uint32_t i = 0; i < store->muxes.n; i++) {
		const struct node_info *mux = store_mux(store, i);
		const struct object_key drain = object_key_of_name(OBJECT_MUX_DRAIN, mux->name);
		if (ip_addr_equal(&mux->addr, &avoidance->avoided.own) || store_lookup_mark(store, &drain) != nullptr)
			continue;
		const struct avoided_dip *server = keyed_array_lookup(&avoidance->avoided.dips, &mux->addr);
		if (server != nullptr && server->reach[REACH_FOR_OTHERS] != REACH_WHOLE)
			tally->n_lost++;
		else
			tally->n_serving++;
	}
}

bool last_resort_is_due(const struct segment segments[2], const struct avoidance *avoidance, const struct store *store,
                        bool was_due)
{
	struct tally tally = {};
	for (int i = 0; i < 2; i++)
		if (segments[i].claims.n > 0)
			count_peers(&segments[i].election, &tally);
	if (segments[0].claims.n + segments[1].claims.n == 0)
		count_servers(avoidance, store, &tally);
	return (was_due || tally.n_lost > 0) && tally.n_serving == 0;
}
