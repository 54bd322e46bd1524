#include "manager/clients/rpc/live_view.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "common/base/text.h"
#include "common/io/os/utc.h"
#include "common/io/os/utc_text.h"
#include "common/model/conditions/conditions.h"
#include "common/model/node_state.h"
#include "common/model/objects/health.h"
#include "common/model/stored_causes.h"
#include "common/model/value_text.h"
#include "manager/core/joining/dormant.h"
#include "manager/core/state/vip_health.h"

enum dip_state { DIP_HEALTHY, DIP_UNKNOWN, DIP_FAILING, DIP_LOST, DIP_STATES };

struct dip_verdict {
	enum dip_state state;
	const char *cause;
};

// ---- rows ----

static int compare_rows(const void *a, const void *b)
{
	const struct live_row *x = a;
	const struct live_row *y = b;
	int order = ip_addr_compare(&x->dip, &y->dip);
	if (order == 0)
		order = ip_addr_compare(&x->vip, &y->vip);
	if (order == 0)
		order = x->protocol - y->protocol;
	return order != 0 ? order : x->port - y->port;
}

void live_view_sort(struct live_view *v)
{
	for (uint32_t i = 0; i < v->n; i++)
		if (v->nodes[i].live.n > 0)
			qsort(v->nodes[i].live.rows, v->nodes[i].live.n, sizeof(struct live_row), compare_rows);
}

static const struct live_row *lookup_row(const struct node_status *node, struct live_row key)
{
	return node != nullptr ? sorted_lookup(&key, node->live.rows, node->live.n, sizeof key, compare_rows) : nullptr;
}

static struct live_row backend_key(const struct vip_config *vip, const struct endpoint *e, uint32_t i)
{
	return (struct live_row){ .vip = vip->vip, .dip = e->dips[i].dip, .port = e->port, .protocol = e->protocol };
}

// ---- hosts and DIPs ----

bool node_is_cut_off(const struct node_status *node)
{
	for (uint32_t i = 0; i < node->n_troubles; i++)
		if (trouble_is(&node->troubles[i], TROUBLE_UPLINK_DOWN))
			return true;
	return node->announce.is_cut_off;
}

// Returns the status of the host's agent, or NULL if that agent has not reported.
static const struct node_status *lookup_agent(const struct live_view *v, const char *host)
{
	for (uint32_t i = 0; i < v->n; i++)
		if (v->nodes[i].role == ROLE_AGENT && v->nodes[i].live.is_known && strcmp(v->nodes[i].name, host) == 0)
			return &v->nodes[i];
	return nullptr;
}

// Returns true if the mux cannot reach the host. A tenant does not see the mux's paths, but it sees the rows of its own
// DIPs.
static bool has_lost_host(const struct node_status *mux, const struct store *store, const char *host)
{
	for (uint32_t i = 0; i < mux->n_paths; i++) {
		const struct host_path *path = &mux->paths[i];
		if (strcmp(path->host, host) == 0 && path->ip4 != PATH_REACHED && path->ip6 != PATH_REACHED)
			return path->ip4 == PATH_SILENT || path->ip6 == PATH_SILENT;
	}
	for (uint32_t i = 0; i < mux->live.n; i++) {
		const struct dip_info *dip =
			mux->live.rows[i].is_lost ? store_lookup_dip(store, &mux->live.rows[i].dip) : nullptr;
		if (dip != nullptr && strcmp(dip->host, host) == 0)
			return true;
	}
	return false;
}

// Returns true if the host's agent has not reported, and no mux that has reported can reach the host. Muxes that are
// cut off from their network do not count.
static bool is_host_lost(const struct live_view *v, const struct store *store, const char *host)
{
	bool is_lost = false;
	if (lookup_agent(v, host) != nullptr)
		return false;
	for (uint32_t i = 0; i < v->n; i++) {
		if (v->nodes[i].role != ROLE_MUX || !v->nodes[i].live.is_known || node_is_cut_off(&v->nodes[i]))
			continue;
		if (!has_lost_host(&v->nodes[i], store, host))
			return false;
		is_lost = true;
	}
	return is_lost;
}

// Only the agent of the DIP's own host can call it healthy. `at_mux` is a mux's row, or only the key of one.
static struct dip_verdict evaluate_dip(const struct live_view *v, const struct store *store,
                                       const struct live_row *at_mux, bool is_probed)
{
	const struct dip_info *dip = store_lookup_member(store, &at_mux->vip, &at_mux->dip);
	if (dip == nullptr)
		return (struct dip_verdict){ DIP_LOST, "it is detached" };
	const struct node_status *agent = lookup_agent(v, dip->host);
	const struct live_row *port = lookup_row(agent, (struct live_row){ .dip = dip->dip });
	const struct live_row *probe = lookup_row(agent, *at_mux);
	if (port != nullptr && port->is_failing)
		return (struct dip_verdict){ DIP_FAILING, port->cause };
	if (probe != nullptr && probe->is_failing)
		return (struct dip_verdict){ DIP_FAILING, probe->cause };
	if ((at_mux->is_lost && at_mux->is_used) || is_host_lost(v, store, dip->host))
		return (struct dip_verdict){ DIP_LOST, "its host does not answer" };
	if (at_mux->is_failing)
		return (struct dip_verdict){ DIP_FAILING, "its agent has told the mux that it fails" };
	if (agent == nullptr)
		return (struct dip_verdict){ DIP_UNKNOWN, "its agent does not report" };
	if (port == nullptr || (is_probed && probe == nullptr))
		return (struct dip_verdict){ DIP_UNKNOWN, "its agent has no result" };
	return (struct dip_verdict){ DIP_HEALTHY, "" };
}

// ---- VIPs ----

static bool is_cut_off(const struct node_status *mux, const struct vip_config *vip)
{
	const struct live_row *row = lookup_row(mux, (struct live_row){ .vip = vip->vip });
	return row != nullptr && (row->is_lost || node_is_cut_off(mux));
}

static bool attracts_vip(const struct node_status *mux, const struct vip_config *vip)
{
	const struct live_row *row = lookup_row(mux, (struct live_row){ .vip = vip->vip });
	return mux->role == ROLE_MUX && row != nullptr && row->is_used && !is_cut_off(mux, vip);
}

static struct live_verdict verdict_of_mux(enum live_grade grade, const struct node_status *mux, const char *action,
                                          const char *details)
{
	struct live_verdict verdict = { .grade = grade };
	text_format(verdict.cause, sizeof verdict.cause, "mux %s %s%s", mux->name, action, details);
	return verdict;
}

struct live_verdict live_view_address(const struct live_view *v, const struct store *store,
                                      const struct vip_config *vip)
{
	if (vip->vm.is_direct)
		return (struct live_verdict){ .grade = LIVE_SERVED, .cause = "its VM's host announces it" };
	for (uint32_t i = 0; i < v->n; i++)
		if (attracts_vip(&v->nodes[i], vip))
			return verdict_of_mux(LIVE_SERVED, &v->nodes[i], "announces it", "");
	if (store_lookup_vip_mark(store, OBJECT_VIP_BLACKHOLE, &vip->vip) != nullptr)
		return (struct live_verdict){ .grade = LIVE_DOWN, .cause = "it is withdrawn (black-holed)" };
	for (const struct node_status *mux = v->nodes; mux < v->nodes + v->n; mux++)
		if (mux->role == ROLE_MUX && is_cut_off(mux, vip))
			return verdict_of_mux(LIVE_UNKNOWN, mux, "has no contact with its network, and another may serve it", "");
	struct live_verdict verdict = { .grade = LIVE_DOWN, .cause = "no mux that can be reached announces it" };
	for (uint32_t i = 0; i < v->n; i++) {
		const struct node_status *mux = &v->nodes[i];
		const size_t used = strlen(verdict.cause);
		if (mux->role != ROLE_MUX)
			continue;
		if (!mux->live.is_known && !is_host_lost(v, store, mux->name))
			return verdict_of_mux(LIVE_UNKNOWN, mux, "does not report, and no other mux is seen to announce it", "");
		if (node_state_parse(mux->state) != NODE_ANNOUNCING)
			text_format(verdict.cause + used, sizeof verdict.cause - used, "; mux %s is %s", mux->name, mux->state);
	}
	return verdict;
}

static void append_dip(char *buf, size_t size, const struct ip_addr *dip, const char *cause)
{
	const size_t used = strlen(buf);
	text_format(buf + used, size - used, "; %s: %s", IP_ADDR_TEXT(dip), cause);
}

// The DIPs of an endpoint at one mux.
struct dip_counts {
	uint32_t n_used[DIP_STATES];
	uint32_t n_healthy;
	uint32_t n_faulty; // a declared standby is neither
	bool is_refused;
	char faults[256];
};

// Counts an endpoint's DIPs at one mux. Returns false if the mux's report lacks the endpoint.
static bool count_dips(const struct live_view *v, const struct store *store, const struct node_status *mux,
                       const struct vip_config *vip, const struct endpoint *e, struct dip_counts *counts)
{
	for (uint32_t i = 0; i < e->n_dips; i++) {
		const struct live_row *row = lookup_row(mux, backend_key(vip, e, i));
		if (row == nullptr)
			return false;
		const struct dip_verdict dip = evaluate_dip(v, store, row, e->probe.type != PROBE_NONE);
		counts->is_refused |= row->is_refused;
		counts->n_used[dip.state] += row->is_used;
		if (!row->is_used && store_lookup_drain(store, &row->dip, &vip->vip) != nullptr)
			continue;
		counts->n_healthy += dip.state == DIP_HEALTHY && (row->is_used || !e->dips[i].is_backup);
		const bool is_standby =
			vip_health_expects_standbys(vip) && !row->is_used && cause_probe_was_declined(dip.cause);
		counts->n_faulty += dip.state != DIP_HEALTHY && !is_standby;
		if (dip.state != DIP_HEALTHY)
			append_dip(counts->faults, sizeof counts->faults, &row->dip, dip.cause);
	}
	return true;
}

static struct live_verdict evaluate_counts(const struct node_status *mux, const struct dip_counts *c)
{
	if (c->is_refused)
		return verdict_of_mux(LIVE_DOWN, mux, "refuses new connections", c->faults);
	if (c->n_used[DIP_HEALTHY] > 0)
		return verdict_of_mux(c->n_faulty == 0 ? LIVE_SERVED : LIVE_REDUCED, mux, "serves it", c->faults);
	if (c->n_used[DIP_UNKNOWN] > 0)
		return verdict_of_mux(LIVE_UNKNOWN, mux, "sends new connections to backends of unknown health", c->faults);
	return verdict_of_mux(LIVE_DOWN, mux, "sends new connections to no healthy backend", c->faults);
}

// Adds the endpoint's failing DIPs to the cause, since a VIP may be withdrawn because of its DIPs.
static void append_failing_dips(const struct live_view *v, const struct store *store, const struct vip_config *vip,
                                const struct endpoint *e, struct live_verdict *verdict)
{
	for (uint32_t i = 0; i < e->n_dips; i++) {
		const struct live_row key = backend_key(vip, e, i);
		const struct dip_verdict dip = evaluate_dip(v, store, &key, e->probe.type != PROBE_NONE);
		if (dip.state == DIP_FAILING)
			append_dip(verdict->cause, sizeof verdict->cause, &key.dip, dip.cause);
	}
}

// If several muxes attract the VIP, each has some of its clients, so the worst one decides.
struct live_verdict live_view_endpoint(const struct live_view *v, const struct store *store,
                                       const struct vip_config *vip, const struct endpoint *e)
{
	struct live_verdict worst = live_view_address(v, store, vip);
	if (worst.grade != LIVE_SERVED) {
		append_failing_dips(v, store, vip, e, &worst);
		return worst;
	}
	for (const struct node_status *mux = v->nodes; mux < v->nodes + v->n; mux++) {
		struct dip_counts counts = { .is_refused = e->n_dips == 0 };
		if (!attracts_vip(mux, vip))
			continue;
		struct live_verdict verdict = verdict_of_mux(LIVE_UNKNOWN, mux, "has not reported on this endpoint", "");
		if (count_dips(v, store, mux, vip, e, &counts))
			verdict = evaluate_counts(mux, &counts);
		verdict.is_refused = counts.is_refused;
		verdict.n_healthy = counts.n_healthy;
		if (verdict.grade <= worst.grade)
			worst = verdict;
	}
	return worst;
}

struct live_verdict live_view_vm(const struct live_view *v, const struct store *store, const struct vip_config *vip)
{
	struct live_verdict verdict = live_view_address(v, store, vip);
	if (verdict.grade != LIVE_SERVED || !vip_config_has_vm(vip))
		return verdict;
	const struct live_row key = { .vip = vip->vip, .dip = vip->vm.dip };
	const struct dip_verdict dip = evaluate_dip(v, store, &key, false);
	verdict.n_healthy = dip.state == DIP_HEALTHY;
	if (dip.state == DIP_HEALTHY)
		return verdict;
	verdict.grade = dip.state == DIP_UNKNOWN ? LIVE_UNKNOWN : LIVE_DOWN;
	append_dip(verdict.cause, sizeof verdict.cause, &key.dip, dip.cause);
	return verdict;
}

// Adds the VIP's last move between muxes to the cause, because only a leader can record a move as an event.
static void append_last_move(const struct live_view *v, const struct vip_config *vip, struct live_verdict *verdict)
{
	const struct vip_move *last = nullptr;
	for (const struct node_status *mux = v->nodes; mux < v->nodes + v->n; mux++) {
		for (uint32_t i = 0; mux->role == ROLE_MUX && i < mux->announce.n_moves; i++) {
			const struct vip_move *move = &mux->announce.moves[i];
			if (ip_addr_equal(&move->vip, &vip->vip) && (last == nullptr || move->time_ms >= last->time_ms))
				last = move;
		}
	}
	const size_t used = strlen(verdict->cause);
	if (last != nullptr)
		text_format(verdict->cause + used, sizeof verdict->cause - used, "; it moved from %s to %s at %s: %s",
		            last->from, last->to, UTC_TEXT(last->time_ms), last->cause);
}

struct live_verdict live_view_vip(const struct live_view *v, const struct store *store, const struct vip_config *vip)
{
	struct live_verdict worst = live_view_vm(v, store, vip);
	uint32_t n_healthy = worst.n_healthy;
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const struct live_verdict verdict = live_view_endpoint(v, store, vip, &vip->endpoints[i]);
		n_healthy += verdict.n_healthy;
		if (verdict.grade <= worst.grade)
			worst = verdict;
	}
	worst.n_healthy = n_healthy;
	append_last_move(v, vip, &worst);
	return worst;
}

// ---- marks ----

static int put_mark(struct store *store, struct object_key key, const char *cause)
{
	struct change put = { .key = key, .mark = { .silence = key.kind == OBJECT_HOST_GONE ? HOST_SILENT : 0 } };
	text_copy(put.mark.cause, sizeof put.mark.cause, cause);
	return store_apply(store, &put);
}

// Deletes the marks of one kind. The mark of a host that is retired, or has yet to join, stays, because such a host is
// not expected to report.
static int delete_marks(struct store *store, enum object_kind kind)
{
	const struct paged_array *marks = store_objects(store, kind);
	for (uint32_t i = marks->n; i-- > 0;) {
		const struct store_mark *mark = store_mark_at(marks, i);
		if (kind != OBJECT_HOST_GONE || !(mark_is_dormant(&mark->info) || store_mark_is_awaited(mark)))
			TRY(store_apply(store, &(struct change){ .key = mark->key, .is_delete = true }));
	}
	return 0;
}

static int mark_host(const struct live_view *v, const struct node_status *agent, struct store *store)
{
	const struct object_key gone = object_key_of_name(OBJECT_HOST_GONE, agent->name);
	if (is_host_lost(v, store, agent->name) && store_lookup_mark(store, &gone) == nullptr)
		return put_mark(store, gone, "no mux reaches it");
	for (uint32_t i = 0; i < agent->live.n; i++) {
		const struct live_row *row = &agent->live.rows[i];
		const struct dip_info *dip = store_lookup_dip(store, &row->dip);
		const struct probe_result result = {
			.dip = row->dip, .vip = row->vip, .protocol = row->protocol, .port = row->port
		};
		if (row->is_failing && dip != nullptr && strcmp(dip->host, agent->name) == 0)
			TRY(put_mark(store, probe_result_key(&result), row->cause));
	}
	return 0;
}

static int mark_unknown(struct store *store, const struct ip_addr *dip)
{
	struct object_key key = object_key_of_addr(OBJECT_UNHEALTHY, dip);
	text_copy(key.name, sizeof key.name, LIVE_UNKNOWN_MARK);
	return put_mark(store, key, "");
}

static int mark_unprobed_dips(const struct live_view *v, const struct vip_config *vip, struct store *store)
{
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const struct endpoint *e = &vip->endpoints[i];
		for (uint32_t k = 0; e->probe.type != PROBE_NONE && k < e->n_dips; k++) {
			const struct live_row key = backend_key(vip, e, k);
			if (evaluate_dip(v, store, &key, true).state == DIP_UNKNOWN)
				TRY(mark_unknown(store, &key.dip));
		}
	}
	return 0;
}

int live_view_replace_marks(const struct live_view *v, struct store *store)
{
	TRY(delete_marks(store, OBJECT_UNHEALTHY));
	TRY(delete_marks(store, OBJECT_HOST_GONE));
	for (uint32_t i = 0; i < v->n; i++)
		if (v->nodes[i].role == ROLE_AGENT)
			TRY(mark_host(v, &v->nodes[i], store));
	for (uint32_t i = 0; i < store->dips.n; i++) {
		const struct dip_info *dip = store_dip(store, i);
		if (lookup_row(lookup_agent(v, dip->host), (struct live_row){ .dip = dip->dip }) == nullptr)
			TRY(mark_unknown(store, &dip->dip));
	}
	for (uint32_t i = 0; i < store->vips.n; i++)
		TRY(mark_unprobed_dips(v, store_vip(store, i), store));
	return 0;
}
