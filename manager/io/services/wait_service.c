// Requests that wait until all muxes and agents have acknowledged what concerns them up to a version, and
// the results of the first probes of the backends which that version has added.
// Of one leadership: the next leader is asked anew.
#include "manager/io/services/wait_service.h"

#include "common/base/memory.h"
#include "common/base/reason.h"
#include "manager/io/health/health_service.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/roster.h"
#include "manager/io/peers/shares.h"

#define WAITS_OF_PEER_MAX 4
#define WAIT_MAX_MS 3600000u

struct wait_request {
	struct peer *peer;
	struct wait_request *next;
	struct account *account; // in which it has a slot
	uint64_t request_id;
	uint64_t version;
	struct mono_time deadline;
};

// Who waits for acknowledgements.
struct wait_service {
	struct wait_request *first;
	uint32_t n;
	uv_timer_t timer;
	bool knows_away; // from the first request of a leadership on, unless memory was short
	struct name_table away; // the hosts that are not connected
};

static void add_laggard(struct wait_reply *r, enum node_role role, const char *name, uint64_t version,
                        bool is_connected)
{
	r->n_late += is_connected;
	r->n_away += !is_connected;
	if (r->n_laggards == LAGGARDS_MAX)
		return;
	struct laggard *l = &r->laggards[r->n_laggards++];
	*l = (struct laggard){ .role = role, .version = version, .is_connected = is_connected };
	(void)text_copy(l->name, sizeof l->name, name);
}

// To be called when the host or its connection has come or gone.
static void review_host(const struct server *s, const char *name)
{
	struct wait_service *w = s->waits;
	void *item = name_table_lookup(&w->away, name);
	if (!w->knows_away)
		return;
	if (store_lookup_host(&s->machine.state.store, name) != NULL && roster_lookup(s->roster, ROLE_AGENT, name) == NULL)
		w->knows_away = name_table_insert(&w->away, name, NAME_BYTES) != NULL;
	else if (item != NULL)
		name_table_remove(&w->away, item);
}

static void add_away(const struct server *s, struct wait_reply *r)
{
	const struct store *store = &s->machine.state.store;
	struct wait_service *w = s->waits;
	if (!w->knows_away) {
		name_table_fini(&w->away);
		w->knows_away = true;
		for (uint32_t i = 0; i < store->hosts.n; i++)
			review_host(s, store_host(store, i)->name);
	}
	for (uint32_t i = 0; i < store->muxes.n; i++)
		if (roster_lookup(s->roster, ROLE_MUX, store_mux(store, i)->name) == NULL)
			add_laggard(r, ROLE_MUX, store_mux(store, i)->name, 0, false);
	uint32_t n = 0;
	while (n < w->away.n && r->n_laggards < LAGGARDS_MAX)
		add_laggard(r, ROLE_AGENT, w->away.items[n++], 0, false);
	r->n_away += w->away.n - n;
}

static bool is_anyone_late(const struct server *s, uint64_t version)
{
	for (uint32_t i = 0; i < s->roster->n_muxes; i++)
		if (node_version(s->roster->items[i]) < version)
			return true;
	return agent_queue_is_anyone_late(s, version);
}

// Only a request that has run out of time has late nodes, and costs a look at all.
static void judge(const struct server *s, uint64_t version, struct wait_reply *r)
{
	const bool has_late = is_anyone_late(s, version);
	*r = (struct wait_reply){ 0 };
	for (uint32_t i = 0; has_late && i < s->roster->n; i++) {
		const struct node *node = s->roster->items[i];
		const uint64_t reached = node_version(node);
		if (reached < version)
			add_laggard(r, node->role, node->name, reached, true);
	}
	r->n_acked = s->roster->n - r->n_late;
	add_away(s, r);
	// In a new leadership all that are known are still expected to come.
	bool are_expected = mono_is_before(server_now(), s->muxes_expected_until);
	r->is_done = r->n_late == 0 && (r->n_away == 0 || !are_expected);
}

bool wait_service_is_done(const struct server *s, uint64_t version)
{
	struct wait_reply r = { 0 };
	if (!is_anyone_late(s, version))
		judge(s, version, &r);
	return r.is_done;
}

static void answer(struct wait_request *w, const struct wait_reply *r)
{
	struct message m = { .type = MESSAGE_WAIT_REPLY, .request_id = w->request_id };
	m.wait = *r;
	if (w->peer->who.role == IDENTITY_TENANT) // it sees no hosts but its own
		m.wait.n_laggards = 0;
	(void)server_send(w->peer, &m);
}

static void step(struct server *s);

static void on_timer(uv_timer_t *timer)
{
	step(timer->data);
}

static void set_timer(struct server *s)
{
	struct mono_time now = server_now();
	uint64_t us = UINT64_MAX;
	for (const struct wait_request *w = s->waits->first; w != NULL; w = w->next) {
		uint64_t left_us = mono_elapsed_us(now, w->deadline);
		us = left_us < us ? left_us : us;
	}
	uint64_t expected_us = mono_elapsed_us(now, s->muxes_expected_until);
	if (expected_us > 0 && expected_us < us)
		us = expected_us;
	if (s->waits->first == NULL)
		uv_timer_stop(&s->waits->timer);
	else
		uv_timer_start(&s->waits->timer, on_timer, us / 1000 + 1, 0);
}

static void step(struct server *s)
{
	struct mono_time now = server_now();
	struct wait_reply r;
	if (s->waits->first == NULL)
		return;
	for (struct wait_request **at = &s->waits->first; *at != NULL;) {
		struct wait_request *w = *at;
		bool is_over = !mono_is_before(now, w->deadline);
		r.is_done = false;
		const uint64_t settled = first_probes_settled_version(&s->health->first_probes, w->version);
		const bool is_probing = settled == UINT64_MAX;
		if (is_over || (!is_probing && !is_anyone_late(s, settled))) // to name them all takes longer
			judge(s, is_probing ? w->version : settled, &r);
		r.is_done &= !is_probing;
		if (!r.is_done && !is_over) {
			at = &w->next;
			continue;
		}
		*at = w->next;
		s->waits->n--;
		account_release(w->account, SLOT_WAIT);
		answer(w, &r);
		memory_free(w);
	}
	set_timer(s);
}

static int check(const struct peer *p, uint64_t version, struct error *err)
{
	const struct server *s = p->server;
	uint32_t n_own = 0;
	for (const struct wait_request *w = s->waits->first; w != NULL; w = w->next)
		n_own += w->peer == p;
	if (version > s->machine.state.store.version)
		return error_set(err, ERR_INVALID, "wait: there is no version %llu yet; the site is at %llu",
		                 (unsigned long long)version, (unsigned long long)s->machine.state.store.version);
	if (s->waits->n >= SERVER_WAITS_MAX || n_own >= WAITS_OF_PEER_MAX)
		return error_because(
			err, REASON_BUSY,
			"%u requests wait for acknowledgements, %u of them of this connection: that is the limit; try again later",
			s->waits->n, n_own);
	return 0;
}

void wait_service_on_request(struct peer *p, uint64_t request_id, uint64_t version, uint32_t timeout_ms)
{
	struct server *s = p->server;
	struct error err = { 0 };
	int code = check(p, version, &err);
	struct wait_request *w = code == 0 ? memory_array(1, sizeof *w) : NULL;
	if (code == 0 && w == NULL)
		code = error_set(&err, ERR_NO_MEMORY, "out of memory");
	if (code != 0) {
		s->refused.waits += err.code == ERR_LIMIT;
		server_send_error(p, request_id, &err);
		return;
	}
	timeout_ms = timeout_ms < WAIT_MAX_MS ? timeout_ms : WAIT_MAX_MS;
	*w = (struct wait_request){ .peer = p, .next = s->waits->first, .request_id = request_id, .version = version };
	w->deadline = mono_add_us(server_now(), timeout_ms * 1000ULL);
	w->account = account_take(p->account, SLOT_WAIT);
	s->waits->first = w;
	s->waits->n++;
	step(s);
}

static void drop(struct server *s, const struct peer *p, bool redirects)
{
	for (struct wait_request **at = &s->waits->first; *at != NULL;) {
		struct wait_request *w = *at;
		if (p != NULL && w->peer != p) {
			at = &w->next;
			continue;
		}
		if (redirects)
			server_send_redirect(w->peer, w->request_id);
		*at = w->next;
		s->waits->n--;
		account_release(w->account, SLOT_WAIT);
		memory_free(w);
	}
}

static void forget_peer(struct peer *p)
{
	drop(p->server, p, false);
}

static void end(struct server *s)
{
	drop(s, NULL, true);
	s->waits->knows_away = false;
}

static void fini(struct server *s)
{
	name_table_fini(&s->waits->away);
}

static void start(struct server *s)
{
	server_add_timer(s, &s->waits->timer);
}

uint32_t wait_service_n_waiting(const struct server *s)
{
	return s->waits->n;
}

static void on_ack(struct node *node)
{
	node->server->has_updates |= node->server->waits->first != NULL;
}

static void on_unsubscribe(struct node *node, const char *why)
{
	review_host(node->server, node->name);
	on_ack(node);
}

static void on_subscribe(struct node *node)
{
	review_host(node->server, node->name);
}

static void on_applied(struct server *s, const struct change_list *changes, const struct apply_result *result)
{
	for (uint32_t i = 0; i < changes->n; i++)
		if (changes->items[i].key.kind == OBJECT_HOST)
			review_host(s, changes->items[i].key.name);
}

const struct service wait_service_hooks = {
	SERVICE_STATE(waits),
	.start = start,
	.fini = fini,
	.end = end,
	.applied = on_applied,
	.node_up = on_subscribe,
	.step = step,
	.node_ack = on_ack,
	.node_down = on_unsubscribe,
	.forget_peer = forget_peer,
};
