// Each mux names the hosts to which it loses probes. The fault is likely at the end that the lossy paths have in common.
#include "common/base/scope.h"
#include "common/model/limits.h"
#include "manager/clients/api/status/evaluate.h"
#include "manager/clients/api/facts/host_nodes.h"

struct witness {
	const struct node_status *mux;
	uint32_t n_lossy; // hosts that it names
	bool is_blamed;
};

struct witnesses {
	uint32_t n;
	struct witness items[LIMIT_MUXES];
};

// Returns true if the mux names several lossy hosts, and more than twice as many as at least half of the other muxes
// do.
static bool stands_out(const struct witnesses *all, const struct witness *w)
{
	uint32_t n_better = 0;
	for (uint32_t i = 0; i < all->n; i++)
		n_better += 2 * all->items[i].n_lossy < w->n_lossy;
	return w->n_lossy > 1 && n_better > 0 && 2 * n_better >= all->n - 1;
}

static void collect_witnesses(const struct node_list *nodes, struct witnesses *all)
{
	for (uint32_t i = 0; i < nodes->n && all->n < LIMIT_MUXES; i++) {
		struct witness w = { .mux = &nodes->items[i] };
		if (w.mux->role != ROLE_MUX || node_is_unreachable(w.mux))
			continue;
		if (evaluate_find_too_big(w.mux) != nullptr) // a router has said why it loses them
			continue;
		for (uint32_t k = 0; k < w.mux->n_troubles; k++)
			w.n_lossy += trouble_is(&w.mux->troubles[k], TROUBLE_PATH_LOSSY);
		all->items[all->n++] = w;
	}
	for (uint32_t i = 0; i < all->n; i++)
		all->items[i].is_blamed = stands_out(all, &all->items[i]);
}

static int blame_mux(const struct witness *w, const struct trouble *t, struct findings *f)
{
	char object[80];
	char command[96];
	text_format(object, sizeof object, "mux %s", w->mux->name);
	text_format(command, sizeof command, "mux show %s", w->mux->name);
	return findings_add(
		f, FAULT_MUX_LOSSY, t->since_ms, object, command,
		"it has packet loss to at least %u hosts, unlike other muxes: its link is likely faulty or overloaded",
		w->n_lossy);
}

// Only the first mux that names a host adds the finding.
static int blame_host(const struct witnesses *all, const struct witness *w, const struct trouble *t, struct findings *f)
{
	char object[80];
	char command[96];
	uint32_t n = 0;
	for (const struct witness *other = all->items; other < all->items + all->n; other++) {
		if (other->is_blamed ||
		    trouble_lookup(other->mux->troubles, other->mux->n_troubles, TROUBLE_PATH_LOSSY, t->object) == nullptr)
			continue;
		if (other < w)
			return 0;
		n++;
	}
	text_format(object, sizeof object, "host %s", t->object);
	text_format(command, sizeof command, "mux show %s", w->mux->name);
	if (n == 1)
		return findings_add(f, FAULT_PATH_LOSSY, t->since_ms, object, command, "packet loss from mux %s: %s",
		                    w->mux->name, t->cause);
	return findings_add(f, FAULT_HOST_LOSSY, t->since_ms, object, command,
	                    "%u of %u muxes have packet loss to it: its link is likely faulty or overloaded", n, all->n);
}

static int evaluate_witness(const struct witnesses *all, const struct witness *w, struct findings *f)
{
	for (uint32_t i = 0; i < w->mux->n_troubles; i++) {
		const struct trouble *t = &w->mux->troubles[i];
		if (!trouble_is(t, TROUBLE_PATH_LOSSY))
			continue;
		if (w->is_blamed)
			return blame_mux(w, t, f);
		TRY(blame_host(all, w, t, f));
	}
	return 0;
}

int evaluate_loss(const struct status_facts *facts, struct findings *f)
{
	struct witnesses all = {};
	collect_witnesses(facts->nodes, &all);
	for (uint32_t i = 0; i < all.n; i++)
		TRY(evaluate_witness(&all, &all.items[i], f));
	return 0;
}
