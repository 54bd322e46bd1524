// The duties of the leader's node for the whole site: it applies the chart's values, keeps the Secrets fresh, and
// removes lost nodes.
#include <stdcountof.h>
#include <string.h>

#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "manager/clients/kubernetes/site/round.h"

static bool is_node(const struct site_round *r, const char *name)
{
	for (uint32_t i = 0; i < r->n_nodes; i++)
		if (strcmp(r->nodes[i].name, name) == 0)
			return true;
	return false;
}

// Removes the servers whose Nodes were deleted. `server remove` refuses a server that still runs. Such a refusal ends
// with the server's pods, so it is not a fault of the site.
static int remove_deleted_nodes(struct site_round *r, struct error *err)
{
	TRY(client_query_more(r->client, query_name(OBJECT_DIP, QUERY_TENANT, SITE_TENANT, WITH_POLICY | WITH_HOST),
	                      &r->state, err));
	for (uint32_t i = 0; i < r->state.hosts.n; i++) {
		const struct node_info *host = store_host(&r->state, i);
		struct error refusal = {};
		if (is_node(r, host->name) || strcmp(store_owner(&r->state, &host->addr), SITE_TENANT) != 0)
			continue;
		TRY(site_note_departure(r, host->name, err));
		if (site_run(r, SITE_WORDS("server", "remove", host->name), nullptr, &refusal) == 0)
			log_info("server-removed", "name=%s text=\"its Node was deleted\"", host->name);
		else
			log_warn("site-warning", "text=\"%s\"", refusal.text);
	}
	return 0;
}

static void note_silences(struct site_round *r, uint64_t now_ms)
{
	struct site_process *p = r->process;
	struct silence silent[2 * REPLICAS_MAX];
	uint32_t n = 0;
	for (const struct replica_view *m = r->view.items; m < r->view.items + r->view.n; m++) {
		if (!m->is_member || m->has_answered)
			continue;
		silent[n] = (struct silence){ m->info.id, now_ms };
		for (uint32_t i = 0; i < p->n_silent; i++)
			if (p->silent[i].id == m->info.id)
				silent[n] = p->silent[i];
		n++;
	}
	memcpy(p->silent, silent, n * sizeof *silent);
	p->n_silent = n;
}

static int remove_silent_manager(struct site_round *r, struct error *err)
{
	const struct site_process *p = r->process;
	const uint64_t now_ms = clock_ms(CLOCK_MONOTONIC);
	uint32_t n_servers_up = 0;
	char id[24];
	for (const struct site_node *n = r->nodes; n < r->nodes + r->n_nodes; n++)
		n_servers_up += n->may_serve && n->is_up;
	note_silences(r, now_ms);
	for (const struct silence *s = p->silent; s < p->silent + p->n_silent; s++) {
		if (!site_drops_manager(&r->facts, (now_ms - s->since_ms) / 1000, n_servers_up))
			continue;
		text_format(id, sizeof id, "%llu", (unsigned long long)s->id);
		log_warn("manager-lost", "id=%s text=\"it is removed, so that another can take its place\"", id);
		return site_run(r, SITE_WORDS("cluster", "remove", id), nullptr, err);
	}
	return 0;
}

int site_lead(struct site_round *r, struct error *first)
{
	static int (*const duties[])(struct site_round *, struct error *) = {
		site_publish_context,   site_apply_values, site_publish_token,      remove_silent_manager, remove_deleted_nodes,
		site_end_departed_keys, site_lift_fences,  site_admit_fenced_nodes, site_drain_muxes,
	};
	for (size_t i = 0; i < countof(duties); i++) {
		struct error err = {};
		if (duties[i](r, &err) != 0 && first->code == 0)
			*first = err;
	}
	return first->code;
}
