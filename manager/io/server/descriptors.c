#include "manager/io/server/descriptors.h"

#include <sys/resource.h>

#include "common/io/os/log.h"
#include "common/model/limits.h"
#include "manager/io/snat_stats.h"

#define OTHER_DESCRIPTORS 256 // of the log, the other managers and the loop
#define CONNS_WARNED_AT_START 12000 // a manager with fewer warns whatever the site's size
#define RECONNECTING_PART 8 // one node in so many may have a second connection
#define CLIENT_CONNS 32 // that are left for operators and gateways

static_assert(SERVER_CONNS_MAX >= 2 * (LIMIT_HOSTS + LIMIT_MUXES) + SERVER_READERS_MAX, "the largest site connects");

struct descriptors {
	bool has_warned;
};

static void warn_of_limit(uint32_t max_conns)
{
	log_warn("few-descriptors",
	         "text=\"the limit of open files lets only %u muxes, agents and operators connect; %u can with a limit of "
	         "%u (LimitNOFILE=)\"",
	         max_conns, SERVER_CONNS_MAX, SERVER_CONNS_MAX + OTHER_DESCRIPTORS);
}

uint32_t descriptors_raise_limit(void)
{
	struct rlimit limit;
	if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
		return SERVER_CONNS_MAX;
	limit.rlim_cur = limit.rlim_max;
	(void)setrlimit(RLIMIT_NOFILE, &limit);
	if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= SERVER_CONNS_MAX + OTHER_DESCRIPTORS)
		return SERVER_CONNS_MAX;
	const uint32_t n_files = (uint32_t)limit.rlim_cur;
	const uint32_t max_conns = n_files > 2 * OTHER_DESCRIPTORS ? n_files - OTHER_DESCRIPTORS : n_files / 2;
	if (max_conns < CONNS_WARNED_AT_START)
		warn_of_limit(max_conns);
	return max_conns;
}

static uint32_t count_missing(const struct server *s)
{
	const struct store *store = &s->machine.state.store;
	const uint32_t n_nodes = store->hosts.n + store->muxes.n;
	const uint32_t n_needed = n_nodes + n_nodes / RECONNECTING_PART + CLIENT_CONNS;
	return n_needed > s->max_conns ? n_needed - s->max_conns : 0;
}

static void tick(struct server *s)
{
	const bool is_short = count_missing(s) > 0;
	if (is_short && !s->descriptors->has_warned)
		warn_of_limit(s->max_conns);
	s->descriptors->has_warned = is_short;
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	snat_stats_put(counters, n, "descriptors_missing", count_missing(s));
}

const struct service descriptors_hooks = { SERVICE_STATE(descriptors), .tick = tick, .fill = fill };
