// Reports each tenant's use of the leader and of the state's history and events, for `anantactl tenant list`.
#include "manager/io/trust/shares_query.h"

#include "common/base/memory.h"
#include "manager/core/distribution/visibility.h"
#include "manager/core/queries/query_filter.h"
#include "manager/io/peers/copy_reads.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/reply_filters.h"
#include "manager/io/peers/shares.h"

struct listing {
	struct sight sight;
	const struct shares_request *request;
	uint64_t n_most; // the skipped rows and the page; one further row shows that more follow
	struct name_table rows; // struct tenant_share: the first ones by name
	bool is_short; // of memory
};

// Returns the tenant's row, and adds it if necessary. Returns NULL if the tenant is not on this page.
static struct tenant_share *row_of(struct listing *l, const char *tenant)
{
	const struct grant *grant = l->sight.role == IDENTITY_TENANT ? l->sight.grant : nullptr;
	if (tenant[0] == '\0' || strcmp(tenant, l->request->from) < 0 ||
	    (l->rows.n > l->n_most && strcmp(tenant, l->rows.items[l->rows.n - 1]) > 0) ||
	    !query_text_is_in(l->request->text, tenant) || !(sight_is_whole(&l->sight) || grant_has_tenant(grant, tenant)))
		return nullptr;
	struct tenant_share *row = name_table_insert(&l->rows, tenant, sizeof *row);
	l->is_short |= row == nullptr;
	if (l->rows.n > l->n_most + 1)
		name_table_remove(&l->rows, l->rows.items[l->rows.n - 1]);
	return row;
}

static void collect_rows(const struct server *s, struct listing *l)
{
	const struct cluster_state *state = server_readable_state(s);
	const struct name_table *accounts = &s->shares->roles[IDENTITY_TENANT].accounts;
	struct tenant_share *row;
	for (uint32_t i = 0; i < state->index.tenants.n; i++) {
		const struct tenant_usage *usage = state->index.tenants.items[i];
		if ((row = row_of(l, usage->tenant)) == nullptr)
			continue;
		row->usage = usage->counts;
		row->document_bytes = usage->n_bytes;
	}
	for (uint32_t i = 0; i < state->versions.shares.n; i++) {
		const struct version_share *share = state->versions.shares.items[i];
		if ((row = row_of(l, share->tenant)) != nullptr)
			row->history_bytes = share->n_bytes;
	}
	for (uint32_t i = 0; i < accounts->n; i++) {
		const struct account *a = accounts->items[i];
		if ((row = row_of(l, a->name)) == nullptr)
			continue;
		row->connections = a->n_slots[SLOT_CONNECTION];
		row->requests = a->n_requests;
		row->delayed = a->n_delayed;
	}
	const struct cluster_event *e = event_ring_after(&state->events, 0);
	for (; e != nullptr; e = event_ring_after(&state->events, e->seq))
		if ((row = row_of(l, e->tenant)) != nullptr)
			row->events++;
}

void shares_query_on_request(struct peer *p, struct message *request)
{
	const struct shares_request *r = &request->shares_request;
	const uint32_t limit = r->limit != 0 && r->limit < SHARES_PER_REPLY ? r->limit : SHARES_PER_REPLY;
	struct listing l = { .sight = peer_sight(p), .request = r, .n_most = (uint64_t)r->skip + limit };
	struct message m = { .type = MESSAGE_SHARES_REPLY, .request_id = request->request_id };
	collect_rows(p->server, &l);
	m.shares.items = l.is_short ? nullptr : memory_array(l.rows.n, sizeof *m.shares.items);
	if (m.shares.items != nullptr) {
		for (uint32_t i = r->skip; i < l.rows.n && m.shares.n < limit; i++)
			m.shares.items[m.shares.n++] = *(const struct tenant_share *)l.rows.items[i];
		m.shares.more = l.rows.n > l.n_most;
		(void)server_send(p, &m);
	} else {
		server_send_error(p, m.request_id, &(struct error){ .code = ERR_NO_MEMORY, .text = "out of memory" });
	}
	message_fini(&m);
	name_table_fini(&l.rows);
}
