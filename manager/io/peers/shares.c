// Holds each client to its share (manager/core/trust/share.h). Every request passes here first.
//
// A request beyond its account's rate or slots is delayed, never refused. Accounts take turns, and so do the
// connections of one account; the requests of one connection keep their order. They wait as bytes, because a decoded
// message is far larger. Full: a connection with DELAYED_BYTES_MAX is not read. The reports and acknowledgements of
// muxes and agents do not wait, and have their own limit (requests.c).
//
// The callers of gateways are the exception. A delayed request holds one of the gateway's workers, so only
// CALLERS_DELAYED_MAX requests of an account wait for its rate, and further ones are refused.
#include "manager/io/peers/shares.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/reason.h"
#include "manager/core/state/precheck.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/permissions.h"
#include "manager/io/peers/questions.h"
#include "manager/io/peers/read_barriers.h"
#include "manager/io/peers/requests.h"
#include "manager/io/snat_stats.h"

#define DELAYED_BYTES_MAX (256u << 10)
#define UNREAD_BYTES_MAX (256u << 10) // of answers; with more, a client's requests wait
#define WORK_COST_MAX_US 2000000 // of one request: a manager that stood still must not lock a client out
#define CALLERS_DELAYED_MAX 4
#define IDLE_US (3600 * 1000000ull)

struct delayed_request {
	STAILQ_ENTRY(delayed_request) next;
	enum share_slot slot;
	uint64_t step; // n_steps when it came
	uint64_t after; // it waits until so many commands have finished; 0: for none
	size_t n_bytes;
	uint8_t bytes[];
};

// ---- accounts ----

static struct role_accounts *role_of(const struct account *a)
{
	return &a->server->shares->roles[a->role];
}

// Returns the peer's account, and creates it if necessary. Returns NULL if out of memory.
static struct account *open_account(const struct peer *p)
{
	struct server *s = p->server;
	const struct identity owner = share_owner(&s->machine.state.store, &p->who);
	struct account *a = name_table_insert(&s->shares->roles[owner.role].accounts, owner.name, sizeof *a);
	if (a == nullptr || a->server != nullptr)
		return a;
	a->server = s;
	a->role = owner.role;
	a->tat = server_now();
	TAILQ_INIT(&a->peers);
	token_bucket_init(&a->refusals, SERVER_REFUSALS_PER_S, SERVER_REFUSALS_BURST, a->tat);
	return a;
}

struct account *shares_lookup(struct server *s, const char *who)
{
	struct identity identity;
	if (identity_parse(who, &identity, nullptr) != 0)
		return nullptr;
	const struct identity owner = share_owner(&s->machine.state.store, &identity);
	return name_table_lookup(&s->shares->roles[owner.role].accounts, owner.name);
}

struct account *account_take(struct account *a, enum share_slot slot)
{
	a->n_slots[slot]++;
	role_of(a)->n_slots[slot]++;
	return a;
}

void account_release(struct account *a, enum share_slot slot)
{
	a->n_slots[slot]--;
	role_of(a)->n_slots[slot]--;
	if (a->server->shares->n_waiting > 0)
		server_have_turn(a->server);
}

void account_charge_bytes(struct account *a, size_t n_bytes)
{
	share_charge(&a->tat, server_now(), n_bytes * share_limits_of(a->role)->kib_us / 1024);
}

void account_charge_work(struct account *a, struct mono_time began)
{
	const struct mono_time now = server_now();
	const uint64_t cost_us = mono_elapsed_us(began, now) * share_limits_of(a->role)->work_factor;
	share_charge(&a->tat, now, cost_us < WORK_COST_MAX_US ? cost_us : WORK_COST_MAX_US);
}

static bool is_below(uint32_t n, uint32_t limit)
{
	return limit == 0 || n < limit;
}

static bool has_own_slot(const struct account *a, enum share_slot slot)
{
	return is_below(a->n_slots[slot], share_limits_of(a->role)->slots[slot]);
}

static bool has_slot(const struct account *a, enum share_slot slot)
{
	if (slot == SHARE_SLOTS)
		return true;
	return has_own_slot(a, slot) && is_below(role_of(a)->n_slots[slot], share_limits_of(a->role)->role_slots[slot]);
}

static int refuse_connection(const struct account *a, struct error *err)
{
	const uint32_t n = a->n_slots[SLOT_CONNECTION];
	const bool is_own = !has_own_slot(a, SLOT_CONNECTION);
	const char *owner = a->role == IDENTITY_TENANT ? "this tenant" : "this identity";
	const char *all = a->role == IDENTITY_TENANT ? "tenants" : "gateways";
	return error_because(err, REASON_BUSY, "%u connections of %s are open, which is the limit; try again later",
	                     is_own ? n : role_of(a)->n_slots[SLOT_CONNECTION], is_own ? owner : all);
}

int shares_on_accept(struct peer *p, struct error *err)
{
	struct account *a = open_account(p);
	if (a == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	if (!has_slot(a, SLOT_CONNECTION))
		return refuse_connection(a, err);
	p->account = account_take(a, SLOT_CONNECTION);
	if (a->role == IDENTITY_GATEWAY) {
		p->gateway_account = a;
		a->n_callers++;
	}
	STAILQ_INIT(&p->delayed);
	return 0;
}

static void prune_idle_accounts(struct server *s)
{
	static const uint32_t none[SHARE_SLOTS];
	const struct mono_time now = server_now();
	for (struct role_accounts *r = s->shares->roles; r < s->shares->roles + IDENTITY_ROLES; r++) {
		for (uint32_t i = r->accounts.n; i-- > 0;) {
			struct account *a = r->accounts.items[i];
			if (a->n_callers == 0 && memcmp(a->n_slots, none, sizeof none) == 0 &&
			    mono_elapsed_us(a->tat, now) >= IDLE_US)
				name_table_remove(&r->accounts, a);
		}
	}
}

// ---- turns ----

static void join_round_robin(struct peer *p)
{
	struct account *a = p->account;
	if (TAILQ_EMPTY(&a->peers)) {
		TAILQ_INSERT_TAIL(&role_of(a)->waiting, a, turn);
		role_of(a)->n_waiting++;
	}
	TAILQ_INSERT_TAIL(&a->peers, p, turn);
}

static void leave_round_robin(struct peer *p)
{
	struct account *a = p->account;
	TAILQ_REMOVE(&a->peers, p, turn);
	if (TAILQ_EMPTY(&a->peers)) {
		TAILQ_REMOVE(&role_of(a)->waiting, a, turn);
		role_of(a)->n_waiting--;
	}
}

static void move_to(struct peer *p, struct account *a)
{
	if (!STAILQ_EMPTY(&p->delayed))
		leave_round_robin(p);
	if (p->gateway_account != nullptr) {
		p->account->n_callers--;
		a->n_callers++;
	} else {
		account_release(p->account, SLOT_CONNECTION);
		account_take(a, SLOT_CONNECTION);
	}
	p->account = a;
	if (!STAILQ_EMPTY(&p->delayed))
		join_round_robin(p);
}

// A grant may have changed since the peer connected.
static void follow_grant(struct peer *p)
{
	struct account *a = p->account->role == IDENTITY_TENANT ? open_account(p) : nullptr;
	if (a != nullptr && a != p->account)
		move_to(p, a);
}

int shares_on_caller(struct peer *p)
{
	struct account *a = open_account(p);
	if (a == nullptr)
		return ERR_NO_MEMORY;
	move_to(p, a);
	conn_resume(p->conn); // the delayed requests have been dropped
	return 0;
}

static void delay_request(struct peer *p, const struct message *m, uint64_t after)
{
	struct shares *shares = p->server->shares;
	struct error err = {};
	size_t n;
	const uint8_t *bytes = conn_message_bytes(p->conn, &n);
	struct delayed_request *d = memory_array(1, sizeof *d + n);
	if (d == nullptr) {
		error_set(&err, ERR_NO_MEMORY, "out of memory");
		server_close_peer(p, &err);
		return;
	}
	*d = (struct delayed_request){ .slot = shares_slot_of(m), .step = shares->n_steps, .after = after, .n_bytes = n };
	memcpy(d->bytes, bytes, n);
	if (STAILQ_EMPTY(&p->delayed))
		join_round_robin(p);
	STAILQ_INSERT_TAIL(&p->delayed, d, next);
	shares->n_waiting++;
	p->delayed_bytes += sizeof *d + n;
	if (p->delayed_bytes >= DELAYED_BYTES_MAX)
		conn_pause(p->conn);
}

// Frees the peer's first delayed request. Its next request goes behind those of the account's other connections.
static void drop_first(struct peer *p)
{
	struct delayed_request *d = STAILQ_FIRST(&p->delayed);
	STAILQ_REMOVE_HEAD(&p->delayed, next);
	p->server->shares->n_waiting--;
	p->delayed_bytes -= sizeof *d + d->n_bytes;
	memory_free(d);
	leave_round_robin(p);
	if (!STAILQ_EMPTY(&p->delayed))
		join_round_robin(p);
}

static void forget_peer(struct peer *p)
{
	while (!STAILQ_EMPTY(&p->delayed))
		drop_first(p);
}

static void release_peer(struct peer *p)
{
	if (p->gateway_account != nullptr) {
		p->account->n_callers--;
		account_release(p->gateway_account, SLOT_CONNECTION);
	} else if (p->account != nullptr) {
		account_release(p->account, SLOT_CONNECTION);
	}
}

// ---- requests ----

enum share_slot shares_slot_of(const struct message *m)
{
	if (m->type == MESSAGE_NODES_REQUEST || m->type == MESSAGE_EXPLAIN_REQUEST ||
	    m->type == MESSAGE_CONNECTIONS_REQUEST || m->type == MESSAGE_CLOSE_REQUEST)
		return SLOT_STATUS;
	if (m->type == MESSAGE_WAIT_REQUEST)
		return SLOT_WAIT;
	return m->type == MESSAGE_COMMAND_REQUEST || questions_is_one(m) ? SLOT_REQUEST : SHARE_SLOTS;
}

static bool is_request(const struct peer *p, const struct message *m)
{
	const enum identity_role role = p->account->role;
	return (role != IDENTITY_MUX && role != IDENTITY_AGENT) || shares_slot_of(m) != SHARE_SLOTS ||
	       m->type == MESSAGE_CLUSTER_REQUEST || (message_rules_of(m->type)->roles & 1u << role) == 0;
}

// Returns true if the peer has a free slot and reads its answers. Subscribers and operators need not have read them,
// since their queues also hold updates or the packets of a capture.
static bool may_run(const struct peer *p, enum share_slot slot)
{
	const bool reads = p->state == PEER_SUBSCRIBED || p->account->role == IDENTITY_OPERATOR ||
	                   conn_queued_bytes(p->conn) < UNREAD_BYTES_MAX;
	return reads && p->state != PEER_CLOSING && has_slot(p->account, slot);
}

// Returns true if a command can be denied without proposing it. That applies only if nothing else refuses or redirects
// the command, and the leader has no reason to doubt its state.
static bool lacks_rights(struct peer *p, const struct message *m, struct error *err)
{
	struct server *s = p->server;
	const struct identity *who = &p->who;
	return m->type == MESSAGE_COMMAND_REQUEST && !p->has_expired && server_is_serving(s) && read_barriers_are_sure(s) &&
	       permissions_check(who, m, &s->machine.state.store, err) == 0 &&
	       precheck_rights(&s->machine.state, who, &m->changes, err) != 0;
}

// Runs a request, and charges it to the account. Returns false instead if the request may need a right that a command
// in flight brings. It must then be run again when *after commands have finished.
static bool run_request(struct peer *p, struct message *m, size_t n_bytes, uint64_t *after)
{
	struct shares *shares = p->server->shares;
	struct account *a = p->account;
	const struct share_limits *limits = share_limits_of(a->role);
	const struct mono_time began = server_now();
	struct error err = {};
	const bool is_denied = lacks_rights(p, m, &err);
	const bool is_checked_later = m->type == MESSAGE_VIP_EDIT_REQUEST && a->role == IDENTITY_TENANT;
	if ((is_denied || is_checked_later) && *after == 0 && shares->n_finished < shares->n_proposed) {
		*after = shares->n_proposed;
		return false;
	}
	const uint64_t n_changes = m->type == MESSAGE_COMMAND_REQUEST ? m->changes.n : 0;
	share_charge(&a->tat, began, limits->request_us + n_changes * limits->change_us);
	account_charge_bytes(a, n_bytes);
	a->n_requests++;
	shares->n_denied_early += is_denied;
	if (is_denied)
		commands_refuse(p, m->request_id, &m->changes, &err);
	else
		server_route_message(p, m);
	account_charge_work(a, began);
	return true;
}

// Refuses the request of a gateway's caller, and returns true, if too many already wait for the account's rate. A wait
// request is spared, because it follows a change that has been made.
static bool throttle_caller(struct peer *p, const struct message *m)
{
	if (p->gateway_account == nullptr || m->type == MESSAGE_WAIT_REQUEST ||
	    share_delay_us(p->account->tat, server_now()) == 0)
		return false;
	uint32_t n = 0;
	for (const struct peer *other = TAILQ_FIRST(&p->account->peers); other != nullptr; other = TAILQ_NEXT(other, turn))
		n += other->gateway_account != nullptr;
	if (n < CALLERS_DELAYED_MAX)
		return false;
	struct error err = {};
	error_because(&err, REASON_BUSY, "%s has used up its share of the managers; try again later", p->author);
	p->server->shares->n_throttled++;
	server_send_error(p, m->request_id, &err);
	return true;
}

void shares_on_message(struct peer *p, struct message *m)
{
	if (!is_request(p, m)) {
		server_route_message(p, m);
		return;
	}
	uint64_t after = 0;
	size_t n_bytes;
	(void)conn_message_bytes(p->conn, &n_bytes);
	follow_grant(p);
	if (throttle_caller(p, m))
		return;
	if (role_of(p->account)->n_waiting > 0 || share_delay_us(p->account->tat, server_now()) > 0 ||
	    !may_run(p, shares_slot_of(m)) || !run_request(p, m, n_bytes, &after))
		delay_request(p, m, after);
}

static void run_first(struct peer *p)
{
	struct shares *shares = p->server->shares;
	struct delayed_request *d = STAILQ_FIRST(&p->delayed);
	struct error err = {};
	struct message m;
	if (message_decode(d->bytes, d->n_bytes, &m, &err) != 0) { // out of memory
		server_close_peer(p, &err);
		return;
	}
	const bool has_run = run_request(p, &m, d->n_bytes, &d->after);
	message_fini(&m);
	if (!has_run)
		return;
	const bool has_missed_a_step = shares->n_steps > d->step + 1;
	shares->n_delayed += has_missed_a_step;
	p->account->n_delayed += has_missed_a_step;
	drop_first(p);
	if (p->delayed_bytes < DELAYED_BYTES_MAX)
		conn_resume(p->conn);
}

static struct peer *next_peer(const struct account *a)
{
	for (struct peer *p = TAILQ_FIRST(&a->peers); p != nullptr; p = TAILQ_NEXT(p, turn)) {
		const struct delayed_request *d = STAILQ_FIRST(&p->delayed);
		if (d->after <= a->server->shares->n_finished && may_run(p, d->slot))
			return p;
	}
	return nullptr;
}

// Runs one request of each account. An account that is passed over keeps its place. Lowers *wake_us to the time at
// which a rate allows more.
static void serve_round(struct server *s, struct role_accounts *r, uint64_t *wake_us)
{
	const struct mono_time began = server_now();
	struct account *next = TAILQ_FIRST(&r->waiting);
	for (uint32_t n = r->n_waiting; n > 0 && next != nullptr; n--) {
		struct account *a = next;
		next = TAILQ_NEXT(a, turn);
		const uint64_t delay_us = share_delay_us(a->tat, began);
		if (delay_us > 0 && delay_us < *wake_us)
			*wake_us = delay_us;
		struct peer *p = delay_us == 0 ? next_peer(a) : nullptr;
		if (p == nullptr)
			continue;
		TAILQ_REMOVE(&r->waiting, a, turn);
		TAILQ_INSERT_TAIL(&r->waiting, a, turn);
		run_first(p);
		server_have_turn(s);
		if (mono_elapsed_us(began, server_now()) >= SERVER_SLICE_US)
			return;
	}
}

static void on_wake(uv_timer_t *timer)
{
	server_have_turn(timer->data);
}

void shares_step(struct server *s)
{
	uint64_t wake_us = UINT64_MAX;
	s->shares->n_steps++;
	for (struct role_accounts *r = s->shares->roles; r < s->shares->roles + IDENTITY_ROLES; r++)
		if (r->n_waiting > 0)
			serve_round(s, r, &wake_us);
	if (wake_us != UINT64_MAX)
		uv_timer_start(&s->shares->wake, on_wake, wake_us / 1000 + 1, 0);
}

// ---- life ----

static void start(struct server *s)
{
	for (int role = 0; role < IDENTITY_ROLES; role++)
		TAILQ_INIT(&s->shares->roles[role].waiting);
	server_add_timer(s, &s->shares->wake);
}

static void fini(struct server *s)
{
	for (int role = 0; role < IDENTITY_ROLES; role++)
		name_table_fini(&s->shares->roles[role].accounts);
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	snat_stats_put(counters, n, "requests_waiting", s->shares->n_waiting);
	snat_stats_put(counters, n, "requests_delayed", s->shares->n_delayed);
	snat_stats_put(counters, n, "commands_denied_early", s->shares->n_denied_early);
	snat_stats_put(counters, n, "dry_runs", s->shares->n_dry_runs);
}

const struct service shares_hooks = {
	SERVICE_STATE(shares),        .start = start, .fini = fini, .tick = prune_idle_accounts, .forget_peer = forget_peer,
	.release_peer = release_peer, .fill = fill,
};
