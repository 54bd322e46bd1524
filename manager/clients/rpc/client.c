#include "manager/clients/rpc/client.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/base/memory_meter.h"
#include "common/base/reason.h"
#include "common/base/sorted.h"
#include "common/io/rpc/manager_link.h"
#include "common/io/rpc/status_report.h"
#include "common/model/schema.h"
#include "manager/clients/rpc/known_networks.h"
#include "manager/clients/rpc/live_view.h"

#define VIP_PAGES_MAX 256 // whatever a mux says
#define HOSTS_NAMED_MAX 4096 // each page repeats the names, so all hosts are asked instead of more

struct client {
	uv_loop_t loop;
	struct manager_link *link;
	struct client_config config;
	uint32_t extra_ms;
	uint32_t schema; // the highest that a reply has named for the site; 0: none has come
	bool accepts_old_site;
	struct query_page last_page;
	struct network_cache networks;
	struct copy_source copy;
	struct time_spans uncertain_times;
	struct live_view live;
	bool awaits_leader; // it was created to accept a copy, and has not yet spent its timeout on waiting for a leader
	bool has_live_view;
	bool is_working; // in client_work
	struct input_limit {
		bool (*has_room)(size_t n_bytes, void *user); // NULL: there is no limit
		void *user;
		uint64_t n_earlier_bytes;
		bool is_reached;
	} limit;
	// Of the request that is being waited for:
	bool is_done;
	struct error err;
	struct message answer; // all of its parts together; but for an Update, which goes into `state`
	struct store *state;
	bool keeps_objects; // those that `state` has already
	// Of a capture:
	const struct client_capture *capture;
	bool has_enough;
	bool is_ending; // the leader was asked to end it
	uv_timer_t tick;
	uv_signal_t signals[2];
};

int client_create(const struct client_config *config, struct client **ret_client, struct error *err)
{
	struct client *c = memory_array(1, sizeof *c);
	if (c == NULL || uv_loop_init(&c->loop) != 0) {
		memory_free(c);
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	}
	struct manager_link_config link = { .managers = config->managers,
		                                .n_managers = config->n_managers,
		                                .credentials = config->credentials };
	int code = manager_link_create(&c->loop, &link, &c->link, err);
	if (code != 0) {
		uv_loop_close(&c->loop);
		memory_free(c);
		return code;
	}
	c->config = *config;
	c->awaits_leader = config->accepts_copy;
	*ret_client = c;
	return 0;
}

void client_destroy(struct client *c)
{
	if (c == NULL)
		return;
	client_accept_copy(c, false);
	network_cache_fini(&c->networks);
	manager_link_destroy(c->link);
	uv_run(&c->loop, UV_RUN_DEFAULT);
	uv_loop_close(&c->loop);
	memory_free(c);
}

int client_act_for(struct client *c, const char *token, const struct ip_addr *from, struct error *err)
{
	struct bearer *bearer = &c->config.bearer;
	*bearer = (struct bearer){ .client = from != NULL ? *from : (struct ip_addr){ { 0 } } };
	network_cache_fini(&c->networks); // each caller sees other networks
	if (c->extra_ms != 0)
		client_allow_delay(c, 0);
	if (token == NULL)
		return 0;
	const bool is_secret = access_is_secret(token);
	(void)text_copy(bearer->secret, sizeof bearer->secret, is_secret ? token : "malformed");
	if (is_secret)
		return 0;
	return error_set(err, ERR_UNAUTHENTICATED,
	                 "the token is mistyped or cut: it must begin with " ACCESS_SECRET_PREFIX
	                 " and have %zu characters; `anantactl access create` prints one",
	                 ACCESS_SECRET_BYTES - 1);
}

void client_set_reading(struct client *c, bool is_for_reading)
{
	c->config.is_for_reading = is_for_reading;
}

void client_accept_old_site(struct client *c)
{
	c->accepts_old_site = true;
}

void client_accept_copy(struct client *c, bool accepts_copy)
{
	node_list_fini(&(struct node_list){ c->live.n, c->live.nodes });
	c->live = (struct live_view){ 0 };
	c->has_live_view = false;
	c->copy = (struct copy_source){ 0 };
	c->config.accepts_copy = accepts_copy;
	c->awaits_leader = false;
}

struct copy_source client_copy_source(const struct client *c)
{
	return c->copy;
}

const struct live_view *client_live_view(const struct client *c)
{
	return c->has_live_view ? &c->live : NULL;
}

bool client_has_lifted_limit(const struct client *c)
{
	return c->limit.has_room == NULL;
}

void client_limit_input(struct client *c, bool (*has_room)(size_t n_bytes, void *user), void *user)
{
	c->limit = (struct input_limit){ has_room, user, manager_link_received_bytes(c->link), false };
}

const struct client_config *client_config_of(const struct client *c)
{
	return &c->config;
}

void client_keep_alive(struct client *c)
{
	uv_run(&c->loop, UV_RUN_NOWAIT);
}

bool client_is_idle(const struct client *c)
{
	return c->is_done && c->err.code == 0 && c->capture == NULL && manager_link_is_up(c->link);
}

bool client_has_networks(const struct client *c)
{
	return manager_link_has_networks(c->link);
}

struct time_spans client_uncertain_times(const struct client *c)
{
	return c->uncertain_times;
}

bool client_can_ask_now(const struct client *c)
{
	if (c->is_working || !c->is_done || c->capture != NULL)
		return false;
	return c->err.code != ERR_TIMEOUT && c->err.code != ERR_UNAVAILABLE && manager_link_is_up(c->link);
}

struct network_cache *client_network_cache(struct client *c)
{
	return &c->networks;
}

void client_allow_delay(struct client *c, uint32_t extra_ms)
{
	c->extra_ms = extra_ms;
	manager_link_allow_silence(c->link, extra_ms);
}

struct job {
	uv_work_t request;
	void (*work)(void *user);
	void *user;
	struct memory_meter *meter;
	bool is_done;
};

static void run_job(uv_work_t *request)
{
	const struct job *job = (struct job *)request;
	(void)memory_meter_swap(job->meter);
	job->work(job->user);
	(void)memory_meter_swap(NULL);
}

static void on_job_done(uv_work_t *request, int status)
{
	((struct job *)request)->is_done = true;
}

void client_work(struct client *c, void (*work)(void *user), void *user)
{
	struct job job = { .work = work, .user = user, .meter = memory_meter_swap(NULL) };
	c->is_working = true;
	CHECK(uv_queue_work(&c->loop, &job.request, run_job, on_job_done) == 0);
	while (!job.is_done)
		uv_run(&c->loop, UV_RUN_ONCE);
	c->is_working = false;
	(void)memory_meter_swap(job.meter);
}

// ---- through the leader ----

// Moves the objects of one part into the state.
static int take_objects(struct client *c, struct update *u)
{
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < u->changes.n; i++)
		if (!c->keeps_objects || store_lookup(c->state, &u->changes.items[i].key) == NULL)
			code = store_apply(c->state, &u->changes.items[i]);
	if (!c->keeps_objects)
		c->state->version = u->to_version;
	c->answer.update.page = u->page;
	return code;
}

static int take_nodes(struct message *all, struct message *part)
{
	struct node_status *items = memory_resize(all->nodes.items, all->nodes.n + part->nodes.n, sizeof *items);
	if (items == NULL)
		return ERR_NO_MEMORY;
	if (part->nodes.n > 0)
		memcpy(items + all->nodes.n, part->nodes.items, part->nodes.n * sizeof *items);
	all->nodes.items = items;
	all->nodes.n += part->nodes.n;
	all->nodes.next = part->nodes.next;
	part->nodes.n = 0; // their counters are the list's now
	return 0;
}

static int take_leases(struct leases_reply *all, const struct leases_reply *part)
{
	int code = 0;
	all->log_since_ms = part->log_since_ms;
	all->has_archive = part->has_archive;
	for (uint32_t i = 0; code == 0 && i < part->leases.n; i++)
		code = lease_list_append(&all->leases, &part->leases.items[i]);
	if (code != 0 || part->n_pools == 0)
		return code;
	struct snat_pool_status *pools = memory_resize(all->pools, all->n_pools + part->n_pools, sizeof *pools);
	if (pools == NULL)
		return ERR_NO_MEMORY;
	memcpy(pools + all->n_pools, part->pools, part->n_pools * sizeof *pools);
	all->pools = pools;
	all->n_pools += part->n_pools;
	return 0;
}

static int take_backup(struct state_part *all, const struct state_part *part)
{
	if (part->part != all->part)
		return ERR_MALFORMED;
	uint8_t *bytes = memory_resize(all->bytes, all->n_bytes + part->n_bytes, 1);
	if (bytes == NULL)
		return ERR_NO_MEMORY;
	if (part->n_bytes > 0)
		memcpy(bytes + all->n_bytes, part->bytes, part->n_bytes);
	all->bytes = bytes;
	all->n_bytes += part->n_bytes;
	all->part++;
	return 0;
}

// One part of the answer; *ret_more: another follows.
static int take_reply(struct client *c, struct message *m, bool *ret_more)
{
	if (m->type != c->answer.type)
		return ERR_MALFORMED;
	if (m->schema > c->schema) // some replies have no header
		c->schema = m->schema;
	c->uncertain_times = m->uncertain_times;
	if (m->copy_of != 0 && m->type != MESSAGE_CLUSTER_REPLY)
		c->copy = (struct copy_source){ m->copy_of, m->state_version };
	if (m->type == MESSAGE_UPDATE) {
		*ret_more = m->update.more;
		if (!c->keeps_objects && c->state->version != m->update.to_version)
			store_fini(c->state); // the connection broke between two parts, and this is a new answer
		c->state->schema = m->schema;
		return take_objects(c, &m->update);
	}
	if (m->type == MESSAGE_NODES_REPLY) {
		*ret_more = m->nodes.more;
		return take_nodes(&c->answer, m);
	}
	if (m->type == MESSAGE_LEASES_REPLY) {
		*ret_more = m->leases.more;
		return take_leases(&c->answer.leases, &m->leases);
	}
	if (m->type == MESSAGE_BACKUP_REPLY) {
		*ret_more = !m->state_part.is_last;
		return take_backup(&c->answer.state_part, &m->state_part);
	}
	if (m->type == MESSAGE_CAPTURE_REPLY) {
		c->has_enough = !c->capture->on_reply(&m->capture, c->capture->user) || c->has_enough;
		*ret_more = m->capture.more && !c->has_enough;
		return 0;
	}
	c->answer = *m;
	memset(m, 0, sizeof *m); // its content is the answer's now
	return 0;
}

static void on_reply(struct message *reply, const struct error *err, void *user)
{
	struct client *c = user;
	bool more = false;
	if (err != NULL) {
		c->err = *err;
		if (c->err.code == 0)
			c->err.code = ERR_UNAVAILABLE;
	} else if (c->err.code == 0) {
		int code = take_reply(c, reply, &more);
		if (code != 0)
			error_set(&c->err, (enum error_code)code, "the manager's answer cannot be used (%s)",
			          error_code_name((enum error_code)code));
	}
	c->is_done = !more;
}

static bool may_change(const struct client *c, const struct message *m)
{
	switch ((int)m->type) {
	case MESSAGE_ARCHIVE_REQUEST:
	case MESSAGE_CLUSTER_REQUEST:
	case MESSAGE_CONNECTIONS_REQUEST:
	case MESSAGE_FINDINGS_REQUEST:
	case MESSAGE_LEASES_REQUEST:
	case MESSAGE_NODES_REQUEST:
	case MESSAGE_STATE_REQUEST:
	case MESSAGE_VERSIONS_REQUEST: return false;
	case MESSAGE_COMMAND_REQUEST: return !m->terms.is_dry_run;
	default: return !c->config.is_for_reading;
	}
}

static int check_input(struct client *c, struct error *err)
{
	struct input_limit *limit = &c->limit;
	if (limit->has_room != NULL && !limit->is_reached)
		limit->is_reached =
			!limit->has_room(manager_link_received_bytes(c->link) - limit->n_earlier_bytes, limit->user);
	return limit->is_reached ? error_set(err, ERR_NO_MEMORY, "out of memory") : 0;
}

// What c->answer owns is then the caller's; after a failure it owns nothing.
static int exchange_messages(struct client *c, const struct message *m, enum message_type answer, uint32_t timeout_ms,
                             struct error *err)
{
	if (check_input(c, err) != 0)
		return ERR_NO_MEMORY;
	if (may_change(c, m)) {
		c->limit.has_room = NULL;
		network_cache_note_change(&c->networks);
	}
	c->is_done = false;
	memset(&c->err, 0, sizeof c->err);
	uv_update_time(&c->loop); // it does not run between requests
	c->answer = (struct message){ .type = answer };
	struct message sent = *m;
	sent.accepts_copy = c->config.accepts_copy;
	sent.bearer = c->config.bearer;
	sent.is_for_reading = c->config.is_for_reading;
	const bool was_tolerant = memory_meter_tolerate(true); // a meter must not break the link, or lose an answer
	int code = manager_link_request(c->link, &sent, timeout_ms, on_reply, c);
	while (code == 0 && !c->is_done)
		uv_run(&c->loop, UV_RUN_ONCE);
	(void)memory_meter_tolerate(was_tolerant);
	if (code != 0)
		return error_set(err, (enum error_code)code, "the request cannot be sent (%s)",
		                 error_code_name((enum error_code)code));
	if (c->err.code == 0 && check_input(c, &c->err) == 0)
		return 0;
	message_fini(&c->answer);
	*err = c->err;
	return err->code;
}

// The same, but a first answer from a copy stands only if no leader is elected within the timeout. Scripts start a
// manager and read at once.
static int exchange_preferring_leader(struct client *c, const struct message *m, enum message_type answer,
                                      uint32_t timeout_ms, struct error *err)
{
	uv_update_time(&c->loop);
	const uint64_t deadline_ms = uv_now(&c->loop) + timeout_ms;
	const int code = exchange_messages(c, m, answer, timeout_ms, err);
	if (code != 0 || c->copy.manager == 0 || !c->awaits_leader || uv_now(&c->loop) >= deadline_ms)
		return code;
	if (answer == MESSAGE_UPDATE && c->keeps_objects) { // the copy's objects would stay, and pass for the leader's
		c->awaits_leader = false;
		return 0;
	}
	message_fini(&c->answer);
	client_accept_copy(c, false);
	if (exchange_messages(c, m, answer, (uint32_t)(deadline_ms - uv_now(&c->loop)), &(struct error){ 0 }) == 0)
		return 0;
	client_accept_copy(c, true);
	return exchange_messages(c, m, answer, timeout_ms, err);
}

uint32_t client_site_schema(const struct client *c)
{
	return c->schema;
}

int client_refuse_old_site(struct error *err, uint32_t schema)
{
	return error_set(err, ERR_VERSION,
	                 "the site is at schema %u, which is too old for version " ANANTA_VERSION ". To upgrade without "
	                 "downtime, run `anantactl cluster finalize` while the whole site runs " SCHEMA_OLDEST_RELEASE ". "
	                 "Otherwise stop all managers, install " ANANTA_VERSION " everywhere, start the managers, and "
	                 "restart the muxes and agents",
	                 schema);
}

int client_check_manager(const struct cluster_reply *reply, struct error *err)
{
	char program[NAME_BYTES];
	if (counter_value(reply->counters, reply->n_counters, SCHEMA_COUNTER, 0) >= SCHEMA_OLDEST)
		return 0;
	(void)text_format(program, sizeof program, "manager %llu", (unsigned long long)reply->id);
	return schema_refuse_old(err, program, reply->program_version);
}

// Asks the connected manager for its version, and refuses it if it is too old.
static int check_manager_version(struct client *c, struct error *err)
{
	const struct message m = { .type = MESSAGE_CLUSTER_REQUEST };
	const struct bearer bearer = c->config.bearer;
	c->config.bearer = (struct bearer){ 0 }; // a sign-in code is valid only in the request that uses it
	int code = exchange_messages(c, &m, MESSAGE_CLUSTER_REPLY, c->config.timeout_ms, err);
	c->config.bearer = bearer;
	if (code != 0)
		return code;
	if (c->schema < SCHEMA_OLDEST)
		code = client_check_manager(&c->answer.cluster, err);
	message_fini(&c->answer);
	return code;
}

// Returns ERR_VERSION if a manager or the site is too old. Every role may ask a manager about itself, but a follower may
// lag, so only the leader's answer can show that the site is too old.
static int check_site(struct client *c, struct error *err)
{
	const struct message m = { .type = MESSAGE_STATE_REQUEST, .state_request.query = query_all(OBJECT_CLUSTER, 0) };
	int code = check_manager_version(c, err);
	if (code != 0 || c->schema >= SCHEMA_OLDEST)
		return code;
	struct store *const state = c->state;
	struct store cluster = { 0 };
	c->state = &cluster;
	code = exchange_messages(c, &m, MESSAGE_UPDATE, c->config.timeout_ms, err);
	c->state = state;
	store_fini(&cluster);
	if (code == ERR_DENIED || code == ERR_UNAUTHENTICATED) { // the caller may make changes without the right to read
		*err = (struct error){ 0 };
		return 0;
	}
	return code == 0 && c->schema < SCHEMA_OLDEST ? client_refuse_old_site(err, c->schema) : code;
}

// Sends a request, unless the site is too old. Nearly each reply names the site's schema, which all managers know.
// So the check costs a round trip only if a client begins with a change.
static int request_for(struct client *c, const struct message *m, enum message_type answer, uint32_t timeout_ms,
                       struct error *err)
{
	if (c->accepts_old_site || m->type == MESSAGE_CLUSTER_REQUEST)
		return exchange_preferring_leader(c, m, answer, timeout_ms, err);
	if (c->schema < SCHEMA_OLDEST && may_change(c, m) && check_site(c, err) != 0)
		return err->code;
	const int code = exchange_preferring_leader(c, m, answer, timeout_ms, err);
	if (c->schema >= SCHEMA_OLDEST || (code != 0 && code != ERR_MALFORMED))
		return code;
	// The site is too old, or the reply had no header.
	struct message reply = c->answer;
	struct error refusal = { 0 };
	if (check_site(c, &refusal) == ERR_VERSION) {
		message_fini(&reply);
		return error_copy(err, &refusal);
	}
	c->answer = reply;
	return code;
}

static int request(struct client *c, const struct message *m, enum message_type answer, struct error *err)
{
	return request_for(c, m, answer, c->config.timeout_ms + c->extra_ms, err);
}

int client_request(struct client *c, const struct message *m, enum message_type answer, struct message *ret_reply,
                   struct error *err)
{
	const int code = request(c, m, answer, err);
	if (code == 0)
		*ret_reply = c->answer;
	return code;
}

static int send_command(struct client *c, const struct message *m, uint64_t *ret_version, struct error *err)
{
	int code = request(c, m, MESSAGE_COMMAND_REPLY, err);
	if (code == 0)
		*ret_version = c->answer.version;
	return code;
}

int client_command(struct client *c, const struct change_list *changes, uint64_t *ret_version, struct error *err)
{
	struct message m = { .type = MESSAGE_COMMAND_REQUEST, .changes = *changes };
	return send_command(c, &m, ret_version, err);
}

int client_transfer(struct client *c, uint64_t to, struct error *err)
{
	struct message m = { .type = MESSAGE_TRANSFER_REQUEST, .transfer_to = to };
	uint64_t version;
	return send_command(c, &m, &version, err);
}

int client_get_backup(struct client *c, uint8_t **ret_bytes, size_t *ret_n, struct error *err)
{
	int code = request(c, &(struct message){ .type = MESSAGE_BACKUP_REQUEST }, MESSAGE_BACKUP_REPLY, err);
	if (code != 0)
		return code;
	*ret_bytes = c->answer.state_part.bytes;
	*ret_n = c->answer.state_part.n_bytes;
	return 0;
}

int client_restore(struct client *c, const struct state_part *part, uint64_t *ret_version, struct error *err)
{
	struct message m = { .type = MESSAGE_RESTORE_REQUEST, .state_part = *part };
	const uint32_t decoding_ms = part->is_last ? part->part * 1000 : 0; // the managers then read all parts
	const int code = request_for(c, &m, MESSAGE_COMMAND_REPLY, c->config.timeout_ms + decoding_ms, err);
	if (code == 0)
		*ret_version = c->answer.version;
	return code;
}

int client_submit(struct client *c, const struct change_list *changes, const struct command_terms *terms,
                  uint64_t *ret_version, bool *ret_is_unchanged, struct error *err)
{
	struct message m = { .type = MESSAGE_COMMAND_REQUEST };
	m.changes = *changes;
	m.terms = *terms;
	int code = send_command(c, &m, ret_version, err);
	*ret_is_unchanged = code == 0 && c->answer.is_unchanged;
	return code;
}

int client_get_versions(struct client *c, const struct ip_addr *vip, uint64_t version,
                        struct vip_version_list *ret_versions, struct error *err)
{
	struct message m = { .type = MESSAGE_VERSIONS_REQUEST };
	m.versions_request.vip = *vip;
	m.versions_request.version = version;
	int code = request(c, &m, MESSAGE_VERSIONS_REPLY, err);
	if (code == 0)
		*ret_versions = c->answer.versions;
	return code;
}

// The answer comes in time, also when the time is over; a leader that is lost takes some.
#define WAIT_ANSWER_MS 2000

int client_wait(struct client *c, uint64_t version, uint32_t timeout_ms, struct wait_reply *ret_reply,
                struct error *err)
{
	struct message m = { .type = MESSAGE_WAIT_REQUEST };
	m.wait_request.version = version;
	m.wait_request.timeout_ms = timeout_ms;
	int code = request_for(c, &m, MESSAGE_WAIT_REPLY, timeout_ms + WAIT_ANSWER_MS, err);
	if (code == 0)
		*ret_reply = c->answer.wait;
	return code;
}

int client_operate(struct client *c, const struct snat_op_list *ops, uint64_t *ret_version, struct error *err)
{
	struct message m = { .type = MESSAGE_COMMAND_REQUEST, .ops = *ops };
	return send_command(c, &m, ret_version, err);
}

static int get_objects(struct client *c, const struct message *m, struct store *ret_state, struct error *err)
{
	struct store state;
	store_init(&state);
	c->state = &state;
	c->keeps_objects = false;
	int code = request(c, m, MESSAGE_UPDATE, err);
	if (code == 0)
		*ret_state = state;
	else
		store_fini(&state);
	return code;
}

int client_get_state(struct client *c, struct store *ret_state, struct error *err)
{
	return get_objects(c, &(struct message){ .type = MESSAGE_STATE_REQUEST, .state_request.wants_owners = true },
	                   ret_state, err);
}

static int get_pages(struct client *c, const struct query *query, struct error *err)
{
	struct message m = { .type = MESSAGE_STATE_REQUEST,
		                 .state_request = {
							 .wants_owners = true, .wants_trust = object_is_of_trust(query->kind), .query = *query } };
	struct query *rest = &m.state_request.query;
	for (;;) {
		const int code = request(c, &m, MESSAGE_UPDATE, err);
		if (code != 0)
			return code;
		const struct query_page *page = &c->answer.update.page;
		c->keeps_objects = true;
		c->last_page = *page;
		if (!page->has_next || (rest->limit != 0 && page->n_found >= rest->limit) ||
		    (rest->max_pages != 0 && --rest->max_pages == 0))
			return 0;
		if (ip_addr_equal(&page->next.addr, &rest->from.addr) && strcmp(page->next.name, rest->from.name) == 0)
			return error_set(err, ERR_MALFORMED, "the manager's list does not advance to its next page");
		rest->limit -= rest->limit != 0 ? page->n_found : 0;
		rest->from = page->next;
	}
}

static int replace_stale_marks(struct client *c, struct store *state, struct error *err)
{
	if (!c->has_live_view) {
		struct node_list nodes;
		const int code = client_list_nodes(c, &(struct nodes_request){ .detail = DETAIL_LIVE }, &nodes, err);
		if (code != 0)
			return code;
		c->live = (struct live_view){ nodes.n, nodes.items };
		c->has_live_view = true;
		live_view_sort(&c->live);
	}
	return live_view_replace_marks(&c->live, state) == 0 ? 0 : error_set(err, ERR_NO_MEMORY, "out of memory");
}

static int run_query(struct client *c, struct query query, struct store *state, struct error *err)
{
	c->state = state;
	for (; query.n_addrs > QUERY_ADDRS_MAX; query.n_addrs -= QUERY_ADDRS_MAX, query.addrs += QUERY_ADDRS_MAX) {
		struct query part = query;
		part.n_addrs = QUERY_ADDRS_MAX;
		const int code = get_pages(c, &part, err);
		if (code != 0)
			return code;
	}
	const int code = get_pages(c, &query, err);
	return code == 0 && c->copy.manager != 0 ? replace_stale_marks(c, state, err) : code;
}

int client_query(struct client *c, struct query query, struct store *ret_state, struct error *err)
{
	store_init(ret_state);
	c->keeps_objects = false;
	const int code = run_query(c, query, ret_state, err);
	if (code != 0)
		store_fini(ret_state);
	return code;
}

int client_query_more(struct client *c, struct query query, struct store *state, struct error *err)
{
	c->keeps_objects = true;
	return run_query(c, query, state, err);
}

int client_query_aside(struct client *c, struct query query, struct store *state, bool *ret_is_complete,
                       struct error *err)
{
	const struct query_page last_page = c->last_page;
	const int code = client_query_more(c, query, state, err);
	*ret_is_complete = !c->last_page.has_next;
	c->last_page = last_page;
	return code;
}

struct query_totals client_totals(const struct client *c)
{
	return c->last_page.totals;
}

const struct query_page *client_last_page(const struct client *c)
{
	return &c->last_page;
}

const struct query_cursor *client_next_cursor(const struct client *c)
{
	return c->last_page.has_next ? &c->last_page.next : NULL;
}

int client_get_vip_context(struct client *c, const struct vip_config *vip, struct store *ret_state, struct error *err)
{
	struct message m = { .type = MESSAGE_STATE_REQUEST,
		                 .state_request.wants_owners = true,
		                 .state_request.vip = vip->vip };
	uint32_t n_dips = vip_config_has_vm(vip);
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		n_dips += vip->endpoints[i].n_dips;
	m.state_request.dips = memory_array(n_dips, sizeof *m.state_request.dips);
	if (m.state_request.dips == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		for (uint32_t k = 0; k < vip->endpoints[i].n_dips; k++)
			m.state_request.dips[m.state_request.n_dips++] = vip->endpoints[i].dips[k].dip;
	if (vip_config_has_vm(vip))
		m.state_request.dips[m.state_request.n_dips++] = vip->vm.dip;
	int code = get_objects(c, &m, ret_state, err);
	message_fini(&m);
	return code;
}

static int compare_nodes(const void *a, const void *b)
{
	const struct node_status *x = a;
	const struct node_status *y = b;
	return x->role != y->role ? (int)x->role - (int)y->role : strcmp(x->name, y->name);
}

static int list_nodes(struct client *c, const struct nodes_request *which, struct node_list *ret_nodes,
                      struct error *err)
{
	struct message m = { .type = MESSAGE_NODES_REQUEST, .nodes_request = *which };
	struct message all = { .type = MESSAGE_NODES_REPLY };
	int code;
	m.nodes_request.is_paged = true;
	do {
		code = request(c, &m, MESSAGE_NODES_REPLY, err);
		if (code != 0)
			break;
		if (take_nodes(&all, &c->answer) != 0)
			code = error_set(err, ERR_NO_MEMORY, "out of memory");
		message_fini(&c->answer);
		m.nodes_request.from = all.nodes.next;
	} while (code == 0 && all.nodes.next.role != ROLE_NONE);
	if (code == 0)
		*ret_nodes = (struct node_list){ .n = all.nodes.n, .items = all.nodes.items };
	else
		message_fini(&all);
	return code;
}

// Adds the VIPs' counters of a further page to their mux.
static int add_vip_page(struct node_list *nodes, const struct node_status *page, struct error *err)
{
	struct node_status *mux = sorted_lookup(page, nodes->items, nodes->n, sizeof *mux, compare_nodes);
	if (mux == NULL || mux->n_vip_pages == 0 || page->n_vip_pages == 0)
		return 0;
	struct counter *counters = memory_resize(mux->counters, mux->n_counters + page->n_counters, sizeof *counters);
	if (counters == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	mux->counters = counters;
	for (uint32_t i = 0; i < page->n_counters; i++)
		if (page->counters[i].label[0] != '\0')
			counters[mux->n_counters++] = page->counters[i];
	return 0;
}

int client_list_nodes(struct client *c, const struct nodes_request *which, struct node_list *ret_nodes,
                      struct error *err)
{
	struct nodes_request next = *which;
	struct node_list nodes = { 0 };
	uint32_t n_pages = 0;
	if (which->vip_page != 0)
		return list_nodes(c, which, ret_nodes, err);
	next.vip_page = 1;
	int code = list_nodes(c, &next, &nodes, err);
	for (uint32_t i = 0; i < nodes.n; i++)
		if (nodes.items[i].role == ROLE_MUX && nodes.items[i].n_vip_pages > n_pages)
			n_pages = nodes.items[i].n_vip_pages;
	next.role = ROLE_MUX;
	while (code == 0 && ++next.vip_page <= n_pages && next.vip_page <= VIP_PAGES_MAX) {
		struct node_list page = { 0 };
		code = list_nodes(c, &next, &page, err);
		for (uint32_t i = 0; code == 0 && i < page.n; i++)
			code = add_vip_page(&nodes, &page.items[i], err);
		node_list_fini(&page);
	}
	if (code == 0)
		*ret_nodes = nodes;
	else
		node_list_fini(&nodes);
	return code;
}

int client_get_nodes(struct client *c, enum node_role role, const char *name, struct node_list *ret_nodes,
                     struct error *err)
{
	struct nodes_request which = { .role = role };
	if (!text_copy(which.name, sizeof which.name, name))
		return error_set(err, ERR_INVALID, "a name has at most %d characters", NAME_BYTES - 1);
	return client_list_nodes(c, &which, ret_nodes, err);
}

int client_get_hosts_of(struct client *c, const struct store *state, struct node_list *ret_nodes, struct error *err)
{
	return client_ask_hosts_of(c, state, (struct traffic_ask){ 0 }, ret_nodes, err);
}

int client_ask_hosts_of(struct client *c, const struct store *state, struct traffic_ask traffic,
                        struct node_list *ret_nodes, struct error *err)
{
	const uint32_t n = store_n_addresses(state);
	struct node_name *hosts = memory_array(n, sizeof *hosts);
	if (hosts == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	for (uint32_t i = 0; i < n; i++) {
		hosts[i].role = ROLE_AGENT;
		memcpy(hosts[i].name, store_address(state, i)->host, NAME_BYTES);
	}
	struct nodes_request which = { .role = ROLE_AGENT,
		                           .detail = DETAIL_NONZERO,
		                           .n_only = node_names_make_set(hosts, n),
		                           .only = hosts,
		                           .traffic = traffic };
	if (which.n_only > HOSTS_NAMED_MAX)
		which.n_only = 0;
	*ret_nodes = (struct node_list){ 0 };
	const int code = n > 0 ? client_list_nodes(c, &which, ret_nodes, err) : 0;
	memory_free(hosts);
	return code;
}

int client_ask_interface(struct client *c, const char *host, const char *interface, struct node_list *ret_nodes,
                         struct error *err)
{
	struct message m = { .type = MESSAGE_NODES_REQUEST, .nodes_request = { .role = ROLE_AGENT } };
	if (!text_copy(m.nodes_request.name, sizeof m.nodes_request.name, host) ||
	    !text_copy(m.nodes_request.interface, sizeof m.nodes_request.interface, interface))
		return error_set(err, ERR_INVALID, "a name has at most %d characters", NAME_BYTES - 1);
	int code = request(c, &m, MESSAGE_NODES_REPLY, err);
	if (code != 0)
		return code;
	*ret_nodes = (struct node_list){ .n = c->answer.nodes.n, .items = c->answer.nodes.items };
	return 0;
}

struct node_status *node_list_lookup(const struct node_list *list, enum node_role role, const char *name)
{
	struct node_status key = { .role = role };
	(void)text_copy(key.name, sizeof key.name, name);
	return sorted_lookup(&key, list->items, list->n, sizeof key, compare_nodes);
}

void node_list_fini(struct node_list *list)
{
	for (uint32_t i = 0; i < list->n; i++)
		node_status_fini(&list->items[i]);
	memory_free(list->items);
	memset(list, 0, sizeof *list);
}

static int compare_leases(const void *a, const void *b)
{
	const struct lease *x = a;
	const struct lease *y = b;
	int order = ip_addr_compare(&x->vip, &y->vip);
	if (order == 0)
		order = (int)x->first_port - (int)y->first_port;
	if (order == 0)
		order = x->granted_ms < y->granted_ms ? -1 : x->granted_ms > y->granted_ms;
	if (order == 0)
		order = x->epoch < y->epoch ? -1 : x->epoch > y->epoch;
	return order;
}

// A connection that broke between two parts has brought the first ones twice: sorted, equal ones stand together.
static void sort_leases(struct lease_list *list)
{
	if (list->n == 0)
		return;
	qsort(list->items, list->n, sizeof *list->items, compare_leases);
	uint32_t n = 1;
	for (uint32_t i = 1; i < list->n; i++)
		if (compare_leases(&list->items[n - 1], &list->items[i]) != 0)
			list->items[n++] = list->items[i];
	list->n = n;
}

int client_get_leases(struct client *c, const struct leases_request *which, struct leases_reply *ret_leases,
                      struct error *err)
{
	struct message m = { .type = MESSAGE_LEASES_REQUEST, .leases_request = *which };
	int code = request(c, &m, MESSAGE_LEASES_REPLY, err);
	if (code != 0)
		return code;
	sort_leases(&c->answer.leases.leases);
	*ret_leases = c->answer.leases;
	return 0;
}

void client_leases_fini(struct leases_reply *leases)
{
	lease_list_fini(&leases->leases);
	memory_free(leases->pools);
	*leases = (struct leases_reply){ 0 };
}

int client_get_events(struct client *c, uint64_t after_seq, struct event_list *ret_events, struct error *err)
{
	struct message m = { .type = MESSAGE_EVENTS_REQUEST, .after_seq = after_seq };
	int code = request(c, &m, MESSAGE_EVENTS_REPLY, err);
	if (code == 0)
		*ret_events = c->answer.events;
	return code;
}

int client_explain(struct client *c, const struct explain_query *query, struct explain_answer *ret_answer,
                   struct error *err)
{
	struct message m = { .type = MESSAGE_EXPLAIN_REQUEST, .explain = *query };
	int code = request(c, &m, MESSAGE_EXPLAIN_REPLY, err);
	if (code == 0)
		*ret_answer = c->answer.explained;
	return code;
}

// ---- captures ----

#define CAPTURE_TICK_MS 200
#define CAPTURE_ANSWER_MS 15000 // for what comes when its time is over

void client_end_capture(struct client *c)
{
	const struct message m = { .type = MESSAGE_CAPTURE_REQUEST, .capture_request.step = CAPTURE_END };
	if (c->is_ending || manager_link_send(c->link, &m) != 0)
		c->has_enough = c->is_done = true;
	c->is_ending = true;
}

static void on_signal(uv_signal_t *handle, int number)
{
	client_end_capture(handle->data);
}

static void on_tick(uv_timer_t *timer)
{
	struct client *c = timer->data;
	if (!c->capture->on_tick(c->capture->user))
		c->has_enough = c->is_done = true;
}

int client_capture(struct client *c, const struct capture_request *what, const struct client_capture *capture,
                   struct error *err)
{
	static const int numbers[] = { SIGINT, SIGTERM };
	const struct message m = { .type = MESSAGE_CAPTURE_REQUEST, .capture_request = *what };
	c->capture = capture;
	uv_timer_init(&c->loop, &c->tick);
	c->tick.data = c;
	uv_timer_start(&c->tick, on_tick, CAPTURE_TICK_MS, CAPTURE_TICK_MS);
	for (int i = 0; i < 2; i++) {
		uv_signal_init(&c->loop, &c->signals[i]);
		c->signals[i].data = c;
		uv_signal_start(&c->signals[i], on_signal, numbers[i]);
	}
	int code = request_for(c, &m, MESSAGE_CAPTURE_REPLY, what->duration_ms + CAPTURE_ANSWER_MS, err);
	uv_close((uv_handle_t *)&c->tick, NULL); // the loop runs once more when the client ends
	for (int i = 0; i < 2; i++)
		uv_close((uv_handle_t *)&c->signals[i], NULL);
	return code;
}

// ---- directly ----

struct question {
	struct conn *conn; // NULL once closed
	const struct message *request;
	struct message *reply;
	bool is_answered;
	struct error err;
};

static void on_open(struct conn *conn, void *user)
{
	struct question *q = user;
	struct message m = *q->request;
	m.request_id = 1;
	m.schema = SCHEMA_KNOWN;
	int code = conn_send(conn, &m);
	if (code != 0 && q->err.code == 0)
		error_set(&q->err, (enum error_code)code, "the request cannot be sent");
	if (code != 0)
		conn_close(conn);
}

static void on_message(struct conn *conn, struct message *m, void *user)
{
	struct question *q = user;
	const bool is_shut_out = m->type == MESSAGE_ERROR && m->error.code == ERR_DENIED;
	const bool is_full = m->type == MESSAGE_ERROR && m->request_id == 0 && error_reason(&m->error) == REASON_BUSY;
	if ((m->request_id != 1 && !is_shut_out && !is_full) || q->is_answered)
		return;
	if (is_full) {
		error_because(&q->err, REASON_CONNECTION_LIMIT, "it refuses the connection: %s", m->error.text);
	} else if (m->type == MESSAGE_ERROR) {
		q->err = m->error;
	} else if (m->type == MESSAGE_REDIRECT && q->request->bearer.secret[0] != '\0') {
		error_because(&q->err, REASON_TOKEN_UNVERIFIED,
		              "it cannot verify the token, because it lags or knows no leader");
	} else {
		*q->reply = *m;
		memset(m, 0, sizeof *m); // its content is the reply's now
	}
	q->is_answered = true;
	conn_close(conn);
}

static void on_close(struct conn *conn, const struct error *reason, void *user)
{
	struct question *q = user;
	q->conn = NULL;
	if (!q->is_answered && q->err.code == 0)
		q->err = *reason;
}

static const struct conn_handler question_handler = { .on_open = on_open,
	                                                  .on_message = on_message,
	                                                  .on_close = on_close };

static void on_timeout(uv_timer_t *timer)
{
	*(bool *)timer->data = true;
}

static uint32_t count_open(const struct question *questions, uint32_t n)
{
	uint32_t n_open = 0;
	for (uint32_t i = 0; i < n; i++)
		n_open += questions[i].conn != NULL;
	return n_open;
}

static void wait_for_answers(uv_loop_t *loop, struct question *questions, uint32_t n, uint32_t timeout_ms)
{
	uv_timer_t timer;
	bool is_late = false;
	uv_timer_init(loop, &timer);
	timer.data = &is_late;
	uv_timer_start(&timer, on_timeout, timeout_ms, 0);
	while (count_open(questions, n) > 0 && !is_late)
		uv_run(loop, UV_RUN_ONCE);
	for (uint32_t i = 0; i < n; i++) {
		if (questions[i].conn == NULL)
			continue;
		if (!questions[i].is_answered && questions[i].err.code == 0)
			error_set(&questions[i].err, ERR_TIMEOUT, "no answer in time");
		conn_close(questions[i].conn);
	}
	uv_close((uv_handle_t *)&timer, NULL);
	uv_run(loop, UV_RUN_DEFAULT);
}

int client_ask_all(struct credentials *credentials, uint32_t n, const char *const *addresses, uint32_t timeout_ms,
                   const struct message *message, struct message *replies, bool *ok, struct error *errs)
{
	uv_loop_t loop;
	struct question *questions = memory_array(n, sizeof *questions);
	if (questions == NULL || uv_loop_init(&loop) != 0) {
		memory_free(questions);
		return ERR_NO_MEMORY;
	}
	for (uint32_t i = 0; i < n; i++) {
		struct question *q = &questions[i];
		*q = (struct question){ .request = message, .reply = &replies[i] };
		const struct conn_config config = {
			.address = addresses[i],
			.credentials = credentials,
			.handler = &question_handler,
			.user = q,
			.is_urgent = true,
		};
		if (conn_connect(&loop, &config, &q->conn, &q->err) != 0)
			q->conn = NULL;
	}
	wait_for_answers(&loop, questions, n, timeout_ms);
	for (uint32_t i = 0; i < n; i++) {
		ok[i] = questions[i].is_answered && questions[i].err.code == 0;
		errs[i] = questions[i].err;
	}
	uv_loop_close(&loop);
	memory_free(questions);
	return 0;
}

int client_ask(struct credentials *credentials, const char *address, uint32_t timeout_ms, const struct message *message,
               struct message *ret_reply, struct error *err)
{
	bool ok = false;
	struct error reason = { 0 };
	if (client_ask_all(credentials, 1, &address, timeout_ms, message, ret_reply, &ok, &reason) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	if (ok)
		return 0;
	*err = reason;
	return reason.code;
}
