#include "manager/raft/membership.h"

#include <string.h>

#include "common/base/text.h"
#include "common/io/os/log.h"

enum { PROBE_FRESH_MS = 2000, STUCK_MS = 3000, RETRY_MS = 200 };

void membership_init(struct membership *m, struct raft *raft)
{
	memset(m, 0, sizeof *m);
	m->raft = raft;
}

static struct wanted_member *find_wanted(struct membership *m, uint64_t id)
{
	for (uint32_t i = 0; i < m->n_wanted; i++)
		if (m->wanted[i].id == id)
			return &m->wanted[i];
	return NULL;
}

static const struct raft_server *find_server(const struct raft *raft, uint64_t id)
{
	for (unsigned i = 0; i < raft->configuration.n; i++)
		if (raft->configuration.servers[i].id == id)
			return &raft->configuration.servers[i];
	return NULL;
}

void membership_want(struct membership *m, uint32_t n, const struct replica_member *members)
{
	m->n_wanted = 0;
	for (uint32_t i = 0; i < n && i < REPLICA_MEMBERS_MAX; i++) {
		struct wanted_member *w = &m->wanted[m->n_wanted];
		*w = (struct wanted_member){ .id = members[i].id,
			                         .stands_by = members[i].stands_by,
			                         .yields = members[i].yields };
		m->n_wanted += text_copy(w->address, sizeof w->address, members[i].address);
	}
}

static bool has_acknowledged(const struct membership *m, uint64_t id)
{
	raft_index match = 0;
	return id == m->raft->id || (raft_match_index(m->raft, id, &match) == 0 && match >= m->probe_index);
}

// ---- the library's answers ----

static void on_changed(struct raft_change *change, int status)
{
	struct membership *m = change->data;
	struct wanted_member *w = find_wanted(m, m->changed_id);
	m->is_busy = false;
	if (status == 0)
		return;
	log_warn("members-not-changed", "replica=%llu reason=\"%s\"", (unsigned long long)m->changed_id,
	         raft_strerror(status));
	if (w != NULL)
		w->stuck_until_ms = uv_hrtime() / 1000000 + STUCK_MS;
}

static void on_probed(struct raft_barrier *probe, int status)
{
	struct membership *m = probe->data;
	m->is_busy = false;
	if (status != 0)
		return;
	m->probe_index = probe->index;
	m->probed_ms = uv_hrtime() / 1000000;
}

static void on_transferred(struct raft_transfer *transfer)
{
	struct membership *m = transfer->data;
	m->is_busy = false;
}

// ---- steps ----

static int hand_over(struct membership *m, uint64_t to)
{
	m->transfer.data = m;
	log_info("handing-over", "to=%llu", (unsigned long long)to);
	return raft_transfer(m->raft, &m->transfer, to, on_transferred);
}

static int add_missing(struct membership *m)
{
	for (uint32_t i = 0; i < m->n_wanted; i++) {
		if (find_server(m->raft, m->wanted[i].id) != NULL)
			continue;
		m->changed_id = m->wanted[i].id;
		return raft_add(m->raft, &m->change, m->wanted[i].id, m->wanted[i].address, on_changed);
	}
	return RAFT_NOTFOUND;
}

static int assign(struct membership *m, uint64_t id, int role)
{
	m->changed_id = id;
	int status = raft_assign(m->raft, &m->change, id, role, on_changed);
	if (status != 0 && m->raft->legacy.change == &m->change)
		m->raft->legacy.change = NULL; // the library (0.22.1) keeps the request although it has refused it
	return status;
}

static int carry_out(struct membership *m, enum membership_step step, uint64_t id)
{
	m->change.data = m;
	switch (step) {
	case MEMBERSHIP_REMOVE: m->changed_id = id; return raft_remove(m->raft, &m->change, id, on_changed);
	case MEMBERSHIP_ADD: return add_missing(m);
	case MEMBERSHIP_PROMOTE: return assign(m, id, RAFT_VOTER);
	case MEMBERSHIP_STAND_BY: return assign(m, id, RAFT_STANDBY);
	case MEMBERSHIP_HAND_OVER: return hand_over(m, id);
	case MEMBERSHIP_DONE:
	case MEMBERSHIP_WAIT: break;
	}
	return 0;
}

static const char *step_name(enum membership_step step)
{
	static const char *const names[] = { "done", "wait", "remove", "add", "promote", "hand-over", "stand-by" };
	return names[step];
}

static uint32_t list_members(struct membership *m, uint64_t now_ms, struct member *ret_have, uint32_t *ret_n_missing)
{
	const struct raft_configuration *c = &m->raft->configuration;
	uint32_t n = 0;
	uint32_t n_found = 0;
	for (unsigned i = 0; i < c->n && n < 2 * REPLICA_MEMBERS_MAX; i++) {
		const struct wanted_member *w = find_wanted(m, c->servers[i].id);
		ret_have[n++] = (struct member){ .id = c->servers[i].id,
			                             .votes = c->servers[i].role == RAFT_VOTER,
			                             .is_alive = has_acknowledged(m, c->servers[i].id),
			                             .is_stuck = w != NULL && w->stuck_until_ms > now_ms,
			                             .is_wanted = w != NULL,
			                             .stands_by = w != NULL && w->stands_by,
			                             .yields = w != NULL && w->yields,
			                             .gets_log = c->servers[i].role == RAFT_STANDBY };
		n_found += w != NULL;
	}
	*ret_n_missing = c->n < REPLICA_MEMBERS_MAX ? m->n_wanted - n_found : 0;
	return n;
}

static bool is_settled(struct membership *m)
{
	const struct raft_configuration *c = &m->raft->configuration;
	if (m->n_wanted == 0)
		return true;
	for (unsigned i = 0; i < c->n; i++) {
		const struct wanted_member *w = find_wanted(m, c->servers[i].id);
		const int role = c->servers[i].role;
		if (w == NULL || (role == RAFT_VOTER && w->yields))
			return false;
		if (role != RAFT_VOTER && (role != RAFT_STANDBY || c->n != 2))
			return false;
	}
	return c->n == m->n_wanted;
}

static int probe(struct membership *m, bool is_confirming)
{
	m->is_confirming = is_confirming;
	m->probe.data = m;
	return raft_barrier(m->raft, &m->probe, on_probed);
}

static int take_step(struct membership *m, uint64_t now_ms)
{
	struct member have[2 * REPLICA_MEMBERS_MAX];
	uint32_t n_missing;
	uint64_t id = 0;
	uint64_t to = m->hand_over_to;
	m->hand_over_to = 0;
	if (to != 0)
		return hand_over(m, to);
	if (m->probe_index == 0 || now_ms - m->probed_ms > PROBE_FRESH_MS)
		return probe(m, false);
	uint32_t n = list_members(m, now_ms, have, &n_missing);
	enum membership_step step = membership_plan(have, n, n_missing, m->raft->id, &id);
	if (step == MEMBERSHIP_DONE || step == MEMBERSHIP_WAIT) {
		m->is_busy = false;
		return 0;
	}
	// The library promotes a standby that has the whole log without asking it, although it may have died since the last probe.
	if (step == MEMBERSHIP_PROMOTE && find_server(m->raft, id)->role == RAFT_STANDBY && !m->is_confirming)
		return probe(m, true);
	m->is_confirming = false;
	int status = carry_out(m, step, id);
	if (step != MEMBERSHIP_HAND_OVER)
		log_info("members", "step=%s replica=%llu", step_name(step), (unsigned long long)m->changed_id);
	return status;
}

void membership_step(struct membership *m, uint64_t now_ms)
{
	if (m->is_busy || now_ms < m->retry_ms || (m->hand_over_to == 0 && is_settled(m)))
		return;
	m->is_busy = true; // until the callback
	int status = take_step(m, now_ms);
	if (status == 0)
		return;
	m->is_busy = false;
	m->retry_ms = now_ms + RETRY_MS;
	log_warn("members-not-changed", "reason=\"%s\"", raft_errmsg(m->raft));
}

static const struct raft_server *find_ready_voter(const struct raft *raft)
{
	const struct raft_server *best = NULL;
	raft_index best_match = 0;
	for (unsigned i = 0; i < raft->configuration.n; i++) {
		const struct raft_server *s = &raft->configuration.servers[i];
		raft_index match = 0;
		if (s->id == raft->id || s->role != RAFT_VOTER || raft_match_index(raft, s->id, &match) != 0)
			continue;
		if (best == NULL || match > best_match) {
			best = s;
			best_match = match;
		}
	}
	return best;
}

int membership_hand_over(struct membership *m, uint64_t to, struct error *err)
{
	const struct raft_server *s = to != 0 ? find_server(m->raft, to) : find_ready_voter(m->raft);
	if (s == NULL && to == 0)
		return error_set(err, ERR_CONFLICT, "there is no other manager that could lead");
	if (s == NULL || s->role != RAFT_VOTER)
		return error_set(err, ERR_NOT_FOUND, "manager %llu cannot lead; see `anantactl cluster status`",
		                 (unsigned long long)to);
	if (s->id == m->raft->id)
		return error_set(err, ERR_CONFLICT, "manager %llu leads already", (unsigned long long)to);
	m->hand_over_to = s->id;
	return 0;
}
