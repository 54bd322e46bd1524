// What each tenant uses of the leader and of the state's history and events, for `anantactl tenant list`.
#include "manager/io/trust/shares_query.h"

#include "common/base/memory.h"
#include "manager/core/distribution/sight.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/reply_filters.h"
#include "manager/io/peers/shares.h"

// Fills a table of struct tenant_share. ERR_NO_MEMORY.
static int collect(const struct server *s, struct name_table *rows)
{
	const struct cluster_state *state = &s->machine.state;
	const struct name_table *accounts = &s->shares->roles[IDENTITY_TENANT].accounts;
	struct tenant_share *row;
	for (uint32_t i = 0; i < state->index.tenants.n; i++) {
		const struct tenant_usage *usage = state->index.tenants.items[i];
		if ((row = name_table_insert(rows, usage->tenant, sizeof *row)) == NULL)
			return ERR_NO_MEMORY;
		row->usage = usage->counts;
		row->document_bytes = usage->n_bytes;
	}
	for (uint32_t i = 0; i < state->versions.shares.n; i++) {
		const struct version_share *share = state->versions.shares.items[i];
		if ((row = name_table_insert(rows, share->tenant, sizeof *row)) == NULL)
			return ERR_NO_MEMORY;
		row->history_bytes = share->n_bytes;
	}
	for (uint32_t i = 0; i < accounts->n; i++) {
		const struct account *a = accounts->items[i];
		if ((row = name_table_insert(rows, a->name, sizeof *row)) == NULL)
			return ERR_NO_MEMORY;
		row->connections = a->n_slots[SLOT_CONNECTION];
		row->requests = a->n_requests;
		row->delayed = a->n_delayed;
	}
	const struct cluster_event *e = event_ring_after(&state->events, 0);
	for (; e != NULL; e = event_ring_after(&state->events, e->seq)) {
		if ((row = name_table_insert(rows, e->tenant, sizeof *row)) == NULL)
			return ERR_NO_MEMORY;
		row->events++;
	}
	return 0;
}

static void fill_page(const struct sight *sight, const struct name_table *rows, uint32_t skip, struct message *m)
{
	const struct grant *grant = sight->role == IDENTITY_TENANT ? sight->grant : NULL;
	for (uint32_t i = 0; i < rows->n; i++) {
		const struct tenant_share *row = rows->items[i];
		if (row->tenant[0] == '\0' || !(sight_is_whole(sight) || grant_has_tenant(grant, row->tenant)))
			continue;
		if (skip > 0)
			skip--;
		else if (m->shares.n < SHARES_PER_REPLY)
			m->shares.items[m->shares.n++] = *row;
		else
			m->shares.more = true;
	}
}

void shares_query_answer(struct peer *p, uint64_t request_id, uint32_t skip)
{
	const struct sight sight = peer_sight(p);
	struct message m = { .type = MESSAGE_SHARES_REPLY, .request_id = request_id };
	struct name_table rows = { 0 };
	struct error err = { 0 };
	if (collect(p->server, &rows) == 0)
		m.shares.items = memory_array(rows.n, sizeof *m.shares.items);
	if (m.shares.items != NULL) {
		fill_page(&sight, &rows, skip, &m);
		(void)server_send(p, &m);
	} else {
		error_set(&err, ERR_NO_MEMORY, "out of memory");
		server_send_error(p, request_id, &err);
	}
	message_fini(&m);
	name_table_fini(&rows);
}

void shares_query_on_request(struct peer *p, struct message *request)
{
	shares_query_answer(p, request->request_id, request->skip);
}
