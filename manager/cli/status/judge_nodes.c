#include <string.h>

#include "manager/cli/status/judges.h"
#include "manager/cli/views/host_nodes.h"
#include "manager/cli/views/host_reach.h"

struct node_words {
	char object[80];
	char command[96];
};

static struct node_words words_of(const struct node_status *node)
{
	const char *kind = node->role == ROLE_MUX ? "mux" : "host";
	struct node_words w;
	(void)text_format(w.object, sizeof w.object, "%s %s", kind, node->name);
	(void)text_format(w.command, sizeof w.command, "%s show %s", kind, node->name);
	return w;
}

static uint64_t counter_of(const struct node_status *node, const char *name, uint64_t otherwise)
{
	return counter_value(node->counters, node->n_counters, name, otherwise);
}

// ---- muxes ----

static int judge_mux(const struct node_status *mux, struct findings *f)
{
	const struct node_words w = words_of(mux);
	if (strcmp(mux->state, "down") == 0)
		return findings_add(f, "mux-down", 0, w.object, w.command, "it is not connected to the managers");
	if (strcmp(mux->state, "unreachable") == 0)
		return findings_add(f, "mux-down", 0, w.object, w.command, "it is connected, and does not answer");
	if (strcmp(mux->state, "fenced") == 0)
		return findings_add(f, "mux-withdrawn", 0, w.object, w.command,
		                    "it acknowledged changes too late, and announces no VIP until it has caught up");
	if (strcmp(mux->state, "isolated") == 0)
		return findings_add(f, "isolated", 0, w.object, w.command,
		                    "no router has a BGP session with it: it gets no traffic");
	if (strcmp(mux->state, "no-config") == 0 || strcmp(mux->state, "withdrawn") == 0)
		return findings_add(f, "mux-withdrawn", 0, w.object, w.command, "it announces no VIP: %s", mux->state);
	if (counter_of(mux, "overloaded", 0) != 0)
		return findings_add(f, "mux-overloaded", 0, w.object, "top", "it drops packets of VIPs above their fair share");
	return 0;
}

// Does it attract traffic, as far as it says? One that is being drained does until routers have followed.
static bool is_announcing(const struct node_status *mux)
{
	return strcmp(mux->state, "announcing") == 0 || strcmp(mux->state, "draining") == 0;
}

static int judge_muxes_together(const struct status_facts *facts, struct findings *f)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < facts->nodes->n; i++)
		n += facts->nodes->items[i].role == ROLE_MUX && is_announcing(&facts->nodes->items[i]);
	if (n > 0 || facts->state->vips.n == 0)
		return 0;
	return findings_add(f, "no-mux", 0, "muxes", "mux list", "none of %u is known to announce VIPs",
	                    facts->state->muxes.n);
}

// Do routers use all muxes? One that gets next to nothing while the others are busy has no route in them that counts.
enum { ECMP_PPS_LEAST = 1000, ECMP_PART = 20 };

static uint64_t sum_talkers(const struct node_status *mux)
{
	uint64_t pps = 0;
	for (uint32_t i = 0; i < mux->n_talkers; i++)
		pps += mux->talkers[i].long_pps;
	return pps;
}

static int judge_ecmp(const struct status_facts *facts, struct findings *f)
{
	uint64_t sum = 0;
	uint32_t n = 0;
	int code = 0;
	for (uint32_t i = 0; i < facts->nodes->n; i++) {
		const struct node_status *mux = &facts->nodes->items[i];
		if (mux->role != ROLE_MUX || strcmp(mux->state, "announcing") != 0)
			continue;
		sum += sum_talkers(mux);
		n++;
	}
	for (uint32_t i = 0; code == 0 && n > 1 && sum / n >= ECMP_PPS_LEAST && i < facts->nodes->n; i++) {
		const struct node_status *mux = &facts->nodes->items[i];
		if (mux->role != ROLE_MUX || strcmp(mux->state, "announcing") != 0 || sum_talkers(mux) > sum / n / ECMP_PART)
			continue;
		const struct node_words w = words_of(mux);
		code = findings_add(f, "mux-unused", 0, w.object, w.command,
		                    "routers send it %llu packets a second, and %llu to a mux on average",
		                    (unsigned long long)sum_talkers(mux), (unsigned long long)(sum / n));
	}
	return code;
}

// ---- hosts, and the ways to them ----

// A path in this state, and the mux that says so. NULL: none does, or it names other hosts.
static const struct host_path *find_path(const struct status_facts *facts, const char *host, enum path_state state,
                                         const char **ret_mux)
{
	for (uint32_t i = 0; i < facts->nodes->n; i++) {
		const struct node_status *mux = &facts->nodes->items[i];
		for (uint32_t k = 0; k < mux->n_paths; k++) {
			const struct host_path *path = &mux->paths[k];
			if (strcmp(path->host, host) != 0 || (path->ip4 != state && path->ip6 != state))
				continue;
			*ret_mux = mux->name;
			return path;
		}
	}
	return NULL;
}

// "1,520 bytes"; a mux of another version does not say how many.
static const char *format_size(const struct host_path *path, char buf[32])
{
	if (path->full_bytes >= 1000)
		(void)text_format(buf, 32, "%u,%03u bytes", path->full_bytes / 1000, path->full_bytes % 1000);
	else
		(void)text_copy(buf, 32, "full size");
	return buf;
}

static int judge_paths(const struct status_facts *facts, const struct node_status *host, struct findings *f)
{
	const struct node_words w = words_of(host);
	const char *mux;
	char size[32];
	int code = 0;
	if (find_path(facts, host->name, PATH_SILENT, &mux) != NULL)
		code =
			findings_add(f, "path-broken", 0, w.object, w.command, "no encapsulated packet arrives from mux %s", mux);
	if (code == 0 && find_path(facts, host->name, PATH_HOST_ONLY, &mux) != NULL)
		code = findings_add(f, "route-missing", 0, w.object, w.command,
		                    "packets of mux %s arrive at the host's own address, and not at its DIPs", mux);
	const struct host_path *path = find_path(facts, host->name, PATH_SMALL_ONLY, &mux);
	if (code == 0 && path != NULL)
		code =
			findings_add(f, "large-packets-lost", 0, w.object, w.command,
		                 "from mux %s only small packets arrive, those of %s are lost", mux, format_size(path, size));
	return code;
}

static bool is_route_of_others(const struct store *state, const struct store_mark *gone)
{
	for (uint32_t i = 0; i < state->dips.n; i++) {
		const struct dip_info *dip = store_dip(state, i);
		if (strcmp(dip->move.first_host, gone->key.name) == 0 && store_lookup_gone_host(state, &dip->dip) == gone)
			return true;
	}
	return false;
}

static int judge_host(const struct status_facts *facts, const struct node_status *host, struct findings *f)
{
	char reach[HOST_REACH_TEXT_BYTES];
	const struct node_words w = words_of(host);
	struct object_key key = object_key_of_name(OBJECT_HOST_GONE, host->name);
	const struct store_mark *gone = store_lookup_mark(facts->state, &key);
	host_reach_format(facts->state, host, reach);
	if (gone != NULL)
		return findings_add(f, "host-gone", gone->info.since_ms, w.object, w.command,
		                    "its VMs%s get no new connections: %s",
		                    is_route_of_others(facts->state, gone) ? ", and those that it forwards for," : "",
		                    store_host_is_revoked(facts->state, host->name) ? gone->info.cause : reach);
	if (node_is_unreachable(host))
		return findings_add(f, "host-away", 0, w.object, w.command, "its agent does not answer the managers%s%s",
		                    reach[0] != '\0' ? "; " : "", reach);
	return judge_paths(facts, host, f);
}

// What the node knows to be wrong with itself.
static int judge_troubles(const struct node_status *node, const struct node_words *w, struct findings *f)
{
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < node->n_troubles; i++) {
		const struct trouble *t = &node->troubles[i];
		code = findings_add(f, t->what, t->since_ms, w->object, w->command, "%s: %s", t->object, t->cause);
	}
	return code;
}

int judge_nodes(const struct status_facts *facts, struct findings *f)
{
	int code = judge_muxes_together(facts, f);
	for (uint32_t i = 0; code == 0 && i < facts->nodes->n; i++) {
		const struct node_status *node = &facts->nodes->items[i];
		const struct node_words w = words_of(node);
		code = node->role == ROLE_MUX ? judge_mux(node, f) : judge_host(facts, node, f);
		if (code == 0)
			code = judge_troubles(node, &w, f);
		if (code == 0)
			code = judge_certificate(f, node->counters, node->n_counters, w.object, w.command);
	}
	return code != 0 ? code : judge_ecmp(facts, f);
}
