// The link's connection: it finds the leader, and passes each message to the part that handles it.
#include <string.h>

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/base/reason.h"
#include "common/base/text.h"
#include "common/io/os/log.h"
#include "common/io/rpc/manager_link_parts.h"
#include "common/io/os/periodic.h"
#include "common/io/os/program.h"
#include "common/model/schema.h"

#define BACKOFF_MIN_MS 50
#define BACKOFF_MAX_MS 1000
#define BACKOFF_ANSWERED_MAX_MS 200 // while any manager answers: one of them soon leads
#define OLD_LEADER_RETRY_MS 2000 // each attempt may cost that leader a snapshot
#define REDIRECTS_MAX 4 // in a row without waiting
#define SEEK_ROUNDS 2
#define URGENT_MS 10000
#define REFUSAL_AGAIN_MS 60000 // the same refusal is logged again
#define REVIEW_MS 500 // of the open connection
#define COPY_MS 10000 // a client that has read a follower's copy for so long looks for a leader again

static void try_next(struct manager_link *l);

// ---- the link's state ----

void link_set_up(struct manager_link *l, bool is_up, const struct error *why)
{
	if (l->is_up == is_up)
		return;
	l->is_up = is_up;
	l->led_ms = uv_now(l->loop);
	if (is_up && l->config.subscribes)
		link_spread_standbys(l);
	if (is_up && l->config.subscribes && l->refusal[0] != '\0') {
		program_tell_status("connected to manager %s", l->target);
		l->refusal[0] = '\0';
	}
	if (l->config.handler.on_state != NULL)
		l->config.handler.on_state(is_up, why, l->config.user);
}

// An answer shows that a leader is there: the next search for one begins without waiting.
void link_note_leader(struct manager_link *l)
{
	l->backoff_ms = BACKOFF_MIN_MS;
	l->n_redirects = 0;
	l->n_sought = 0;
	l->follower[0] = '\0';
	l->full[0] = '\0';
}

static void on_retry(uv_timer_t *timer)
{
	try_next(timer->data);
}

static void wait_and_retry(struct manager_link *l)
{
	uint32_t max_ms = l->n_unanswered < manager_list_n(&l->managers) ? BACKOFF_ANSWERED_MAX_MS : BACKOFF_MAX_MS;
	uint32_t backoff_ms = l->backoff_ms < max_ms ? l->backoff_ms : max_ms;
	uint64_t jitter = hash_mix64(uv_hrtime()) % (backoff_ms / 2 + 1);
	const uint32_t pause_ms = l->is_leader_too_old ? OLD_LEADER_RETRY_MS : backoff_ms / 2;
	l->is_leader_too_old = false;
	l->state = LINK_WAITING;
	uv_timer_start(&l->retry, on_retry, pause_ms + jitter, 0);
	l->backoff_ms = backoff_ms * 2 < BACKOFF_MAX_MS ? backoff_ms * 2 : BACKOFF_MAX_MS;
	l->n_unanswered++;
}

// It comes again with each attempt.
static void say_refusal(struct manager_link *l, const char *event, const struct error *why)
{
	if (strcmp(l->refusal, why->text) == 0 && uv_now(l->loop) - l->refused_ms < REFUSAL_AGAIN_MS)
		return;
	log_warn(event, "manager=%s code=%s text=\"%s\"", l->target, error_code_name(why->code), why->text);
	memcpy(l->refusal, why->text, sizeof l->refusal);
	l->refused_ms = uv_now(l->loop);
	if (l->is_leader_too_old)
		program_tell_status("%s", why->text);
	else if (l->config.subscribes)
		program_tell_status("refused by manager %s: %s", l->target, why->text);
}

// ---- sending ----

static bool has_request(const struct snat_op_list *ops)
{
	for (uint32_t i = 0; i < ops->n; i++)
		if (ops->items[i].kind == SNAT_REQUEST)
			return true;
	return false;
}

void manager_link_allow_silence(struct manager_link *link, uint32_t extra_ms)
{
	if (link->state == LINK_OPEN)
		conn_set_liveness(link->conn, CONN_PING_MS, CONN_DEAD_MS + extra_ms);
}

int manager_link_send(struct manager_link *link, const struct message *m)
{
	if (m->type == MESSAGE_SNAT_ASK && has_request(&m->ops))
		link->asked_ms = uv_now(link->loop);
	return link->is_up ? conn_send(link->conn, m) : ERR_UNAVAILABLE;
}

// ---- what the leader says ----

static void follow_redirect(struct manager_link *l, uint64_t request_id, const char *leader)
{
	// The request that was redirected was not carried out and may be sent again; of others that is not known.
	for (struct pending *p = l->pending; p != NULL; p = p->next)
		if (p->id == request_id)
			p->was_sent = false;
	memset(l->redirect, 0, sizeof l->redirect);
	if (l->n_redirects < REDIRECTS_MAX && strcmp(leader, l->target) != 0)
		(void)text_copy(l->redirect, sizeof l->redirect, leader);
	conn_close(l->conn);
}

// A leader that was replaced and does not know it: what it says changes nothing, and it is told so.
static bool refuse_stale(struct manager_link *l, const struct message *m)
{
	if (!l->config.subscribes || m->type == MESSAGE_REDIRECT || m->type == MESSAGE_ERROR) // these change nothing
		return false;
	if (l->told_term != 0 && m->fencing_token.term == l->told_term) {
		l->fencing_token = (struct fencing_token){ 0 };
		l->told_term = 0;
	}
	if (!fencing_token_is_stale(&l->fencing_token, m->term, m->state_version)) {
		fencing_token_note(&l->fencing_token, m->term, m->state_version);
		return false;
	}
	l->n_stale++;
	log_warn("stale-refused", "manager=%s kind=%d term=%llu version=%llu heard_term=%llu heard_version=%llu", l->target,
	         (int)m->type, (unsigned long long)m->term, (unsigned long long)m->state_version,
	         (unsigned long long)l->fencing_token.term, (unsigned long long)l->fencing_token.version);
	(void)conn_send(l->conn, &(struct message){ .type = MESSAGE_STALE, .fencing_token = l->fencing_token });
	conn_close(l->conn);
	return true;
}

// Only followers state a version.
static void report_lockout(const struct manager_link *l, const struct message *refusal)
{
	const enum reason reason = error_reason(&refusal->error);
	const uint64_t version = refusal->state_version != 0 ? refusal->state_version : UINT64_MAX;
	if (l->config.handler.on_lockout != NULL && (reason == REASON_NODE_REMOVED || reason == REASON_REVOKED))
		l->config.handler.on_lockout(l->target, reason == REASON_NODE_REMOVED, version, l->config.user);
}

// A manager that is at a limit of connections says so before it reads anything, so commands can be sent again.
static void note_full(struct manager_link *l, const struct error *refusal)
{
	memcpy(l->full, l->target, sizeof l->full);
	memcpy(l->limit, refusal->text, sizeof l->limit);
	l->is_over_limit = true;
	for (struct pending *p = l->pending; p != NULL; p = p->next)
		p->was_sent = false;
}

// Leaves a leader whose site is below SCHEMA_OLDEST. The subscriber keeps the configuration that it has.
static void refuse_old_leader(struct manager_link *l, uint32_t schema)
{
	char subject[80];
	struct error err = { 0 };
	text_format(subject, sizeof subject, "the site has schema %u: it is not finalized, or its leader",
	            schema != 0 ? schema : 1); // the first schema has no number on the wire
	schema_refuse_old(&err, subject, "");
	l->is_leader_too_old = true;
	say_refusal(l, "leader-too-old", &err);
	conn_close(l->conn);
}

static void on_update(struct manager_link *l, struct message *m)
{
	if (m->schema < SCHEMA_OLDEST) {
		refuse_old_leader(l, m->schema);
		return;
	}
	l->has_had_leader = true;
	l->offers_status = m->wants_status_links;
	l->history = m->history;
	if (l->site_schema != 0 && l->site_schema < SCHEMA_EXPLICIT && m->schema >= SCHEMA_EXPLICIT)
		l->must_register_again = l->config.subscribe.node.n_other_addresses > 0;
	l->site_schema = m->schema;
	l->ping_ms = m->ping_ms;
	link_on_update_part(l, &m->update);
}

static void on_message(struct conn *c, struct message *m, void *user)
{
	struct manager_link *l = user;
	if (l == NULL || l->conn != c || l->state != LINK_OPEN)
		return;
	size_t n_bytes;
	(void)conn_message_bytes(c, &n_bytes);
	l->n_received_bytes += n_bytes;
	l->n_unanswered = 0;
	if (m->type == MESSAGE_SAVED_STATE_REQUEST) { // from the leader of another site, whose term does not count
		link_send_saved(l, m->saved_state.part.part);
		return;
	}
	if (refuse_stale(l, m))
		return;
	if (m->type == MESSAGE_REDIRECT) {
		follow_redirect(l, m->request_id, m->leader);
	} else if (m->type == MESSAGE_STATUS_REQUEST) {
		link_report_status(l, false);
		link_send_status(l, c, m);
	} else if (m->type == MESSAGE_EXPLAIN_REQUEST) { // answered by the handler
		if (l->config.handler.on_notice != NULL)
			l->config.handler.on_notice(m, l->config.user);
	} else if (m->request_id != 0) {
		link_on_reply(l, m);
	} else if (m->type == MESSAGE_UPDATE && l->config.subscribes) {
		on_update(l, m);
	} else if (m->type == MESSAGE_FENCE || m->type == MESSAGE_SNAT_REPLY || m->type == MESSAGE_PATH_ASK ||
	           m->type == MESSAGE_CAPTURE_REQUEST || m->type == MESSAGE_SAMPLE_REQUEST ||
	           m->type == MESSAGE_VIP_MOVE_REQUEST || m->type == MESSAGE_CONNECTIONS_REQUEST) {
		if (l->config.handler.on_notice != NULL)
			l->config.handler.on_notice(m, l->config.user);
	} else if ((m->type == MESSAGE_RENEW_ASK || m->type == MESSAGE_RENEW_REPLY) && l->config.subscribes) {
		if (renewal_on_message(&l->renewal, c, l->config.credentials, m) && !l->is_up)
			conn_close(c); // the old certificate may have expired
	} else if (m->type == MESSAGE_ERROR && m->error.code == ERR_DENIED && !l->config.subscribes) {
		conn_close(c);
		link_fail_all(l, &m->error); // all managers would say the same
	} else if (m->type == MESSAGE_ERROR) {
		say_refusal(l, "manager-refuses", &m->error);
		report_lockout(l, m);
		if (error_reason(&m->error) == REASON_BUSY && !l->config.subscribes)
			note_full(l, &m->error);
		conn_close(c);
	}
}

// ---- the connection ----

// Only the date counts: a cluster that is made anew has the same numbers, and must be able to reach this node.
int link_check_manager(const struct manager_link *l, const struct conn *conn, struct error *err)
{
	const struct certificate *c = conn_certificate(conn);
	const struct standing *standing = store_lookup_standing(&l->revoked, &c->identity);
	const char *name = c->identity.name;
	if (standing != NULL && standing_covers(standing, c->from_s, c->fingerprint))
		return error_set(err, ERR_DENIED, "the certificate of manager/%s is revoked", name);
	if (!conn_is_trusted(conn))
		return error_set(err, ERR_DENIED, "the CA of the certificate of manager/%s is no longer in ca.crt", name);
	if (conn_issuer_status(conn) == ISSUER_RETIRED)
		return error_set(err, ERR_DENIED, "the issuer of the certificate of manager/%s is retired", name);
	return 0;
}

// False: the connection is closing.
static bool review_manager(struct manager_link *l)
{
	struct error err = { 0 };
	if (link_check_manager(l, l->conn, &err) == 0)
		return true;
	say_refusal(l, "manager-refused", &err);
	conn_close(l->conn);
	return false;
}

struct ip_addr link_choose_source(struct manager_link *l, const char *target)
{
	struct ip_addr manager;
	uint16_t port;
	if (!manager_sources_is_bound(&l->sources, target) || ip_endpoint_parse(target, &manager, &port, NULL) != 0)
		return (struct ip_addr){ { 0 } };
	return l->config.sources[!ip_addr_is_v4(&manager)];
}

static void on_review(uv_timer_t *timer)
{
	struct manager_link *l = timer->data;
	periodic_schedule(timer, on_review, REVIEW_MS);
	link_poll_standbys(l);
	if (l->state != LINK_OPEN)
		return;
	conn_refresh(l->config.credentials);
	if (l->copy_since_ms != 0 && l->n_pending == 0 && uv_now(l->loop) - l->copy_since_ms >= COPY_MS)
		conn_close(l->conn);
	else if (review_manager(l))
		link_report_status(l, l->config.status_varies);
}

static void on_open(struct conn *c, void *user)
{
	struct manager_link *l = user;
	if (l == NULL || l->conn != c || !review_manager(l))
		return;
	l->state = LINK_OPEN;
	l->is_leader_too_old = false;
	l->copy_since_ms = 0;
	l->failures = (struct failure_report){ 0 };
	l->report = (struct status_report){ 0 };
	l->n_denied = 0;
	if (l->config.subscribes) {
		conn_set_liveness(c, CONN_SUBSCRIBER_PING_MS, CONN_DEAD_MS); // the leader may have many at a time to begin with
		if (!l->is_held)
			link_subscribe(l);
		return; // requests wait for the first update: it shows that this one leads
	}
	link_send_pending(l);
	link_set_up(l, true, NULL);
}

// A certificate that nobody takes will not be taken by waiting, which is all that a subscriber can do.
static void note_denial(struct manager_link *l, const struct error *reason)
{
	say_refusal(l, "manager-denies", reason);
	if (++l->n_denied < l->config.n_managers || l->config.subscribes)
		return;
	link_fail_all(l, reason);
}

const char *manager_link_certificate_problem(struct manager_link *link)
{
	conn_refresh(link->config.credentials);
	return credentials_problem(link->config.credentials);
}

uint64_t manager_link_heard_ms(const struct manager_link *link)
{
	const uint64_t present_ms = link->conn != NULL ? conn_heard_ms(link->conn) : 0;
	return present_ms > link->heard_ms ? present_ms : link->heard_ms;
}

void link_note_attempt(struct manager_link *l, const char *target, const struct conn *c, bool is_answered)
{
	enum manager_attempt result = ATTEMPT_ANSWERED;
	if (!is_answered)
		result = conn_heard_ms(c) != 0 ? ATTEMPT_REFUSED : ATTEMPT_UNANSWERED;
	manager_sources_on_attempt(&l->sources, target, result);
}

// Ends everything that belongs to the present connection.
static void leave_connection(struct manager_link *l, const struct error *reason)
{
	l->heard_ms = manager_link_heard_ms(l);
	l->conn = NULL;
	l->is_subscribed = false;
	l->state = LINK_WAITING;
	link_drop_update(l);
	(void)text_format(l->trouble, sizeof l->trouble, "%s: %s", l->target, reason->text);
	if (!l->is_over_limit && strcmp(l->full, l->target) == 0)
		l->full[0] = '\0';
	l->is_over_limit = false;
	link_requeue_pending(l, reason);
	if (reason->code == ERR_TIMEOUT)
		memcpy(l->silent, l->target, sizeof l->silent);
	link_set_up(l, false, reason);
}

static void on_close(struct conn *c, const struct error *reason, void *user)
{
	struct manager_link *l = user;
	if (l == NULL || l->conn != c)
		return;
	link_note_attempt(l, l->target, c, l->state == LINK_OPEN || reason->code == ERR_NOT_LEADER);
	leave_connection(l, reason);
	link_poll_standbys(l);
	if (reason->code == ERR_DENIED)
		note_denial(l, reason);
	if (reason->code == ERR_NOT_LEADER && l->is_seeking) {
		l->n_unanswered = 0;
		if (!l->config.subscribes && l->follower[0] == '\0')
			memcpy(l->follower, l->target, sizeof l->follower);
		if (l->config.subscribes && l->n_sought % manager_list_n(&l->managers) == 0) // nobody leads
			wait_and_retry(l);
		else
			try_next(l);
		return;
	}
	if (l->redirect[0] != '\0') {
		l->n_redirects++;
		try_next(l);
		return;
	}
	l->n_redirects = 0;
	wait_and_retry(l);
}

static const struct conn_handler link_handler = {
	.on_open = on_open, .on_message = on_message, .on_close = on_close, .on_bookmark = link_on_bookmark
};

void link_adopt(struct manager_link *l, struct conn *c, const char *manager)
{
	static const struct error superseded = { .code = ERR_UNAVAILABLE, .text = "another manager leads" };
	struct conn *former = l->conn;
	if (former != NULL) {
		leave_connection(l, &superseded);
		conn_set_user(former, NULL);
		conn_close(former);
	}
	uv_timer_stop(&l->retry);
	l->redirect[0] = '\0';
	l->is_seeking = false;
	(void)text_copy(l->target, sizeof l->target, manager);
	l->conn = c;
	conn_set_handler(c, &link_handler);
	conn_set_user(c, l);
	on_open(c, l);
}

// Whoever asks at each door finds the leader soonest, which costs a tenth of a whole handshake. When nobody opens, or only one door is known, it
// goes in anywhere, and is told where the leader is; a subscriber, which never gives up, does so after each SEEK_ROUNDS.
static bool seeks_leader(struct manager_link *l)
{
	uint32_t n = l->config.subscribes ? manager_list_n(&l->managers) : l->managers.n_configured;
	if (l->redirect[0] != '\0' || n <= 1)
		return false;
	return l->config.subscribes ? l->n_sought++ % (SEEK_ROUNDS * n + 1) < SEEK_ROUNDS * n : l->n_sought++ < n;
}

bool link_is_urgent(const struct manager_link *l)
{
	return l->asked_ms != 0 && uv_now(l->loop) - l->asked_ms < URGENT_MS;
}

static void choose_target(struct manager_link *l)
{
	l->is_seeking = seeks_leader(l);
	if (l->redirect[0] != '\0') {
		memcpy(l->target, l->redirect, sizeof l->target);
		memset(l->redirect, 0, sizeof l->redirect);
	} else if (!l->is_seeking && l->follower[0] != '\0') { // it is known to run
		memcpy(l->target, l->follower, sizeof l->target);
		l->follower[0] = '\0';
	} else {
		(void)text_copy(l->target, sizeof l->target, manager_list_next(&l->managers, l->n_unanswered, l->silent));
		memset(l->silent, 0, sizeof l->silent);
	}
}

// Chooses the next manager that would not invite the node by itself. Returns false if there is none.
static bool choose_uninviting_target(struct manager_link *l)
{
	for (uint32_t i = 0; i <= manager_list_n(&l->managers); i++) {
		choose_target(l);
		if (!link_awaits_invitation(l, l->target))
			return true;
		l->n_unanswered = 0;
	}
	return false;
}

static void try_next(struct manager_link *l)
{
	if (!choose_uninviting_target(l)) {
		wait_and_retry(l);
		return;
	}
	struct error err = { 0 };
	conn_refresh(l->config.credentials);
	if (!credentials_are_usable(l->config.credentials)) {
		(void)text_format(l->trouble, sizeof l->trouble, "%s", credentials_problem(l->config.credentials));
		wait_and_retry(l);
		return;
	}
	bool is_agent = l->config.subscribes && l->config.subscribe.role == ROLE_AGENT;
	l->state = LINK_CONNECTING;
	const struct conn_config config = { .address = l->target,
		                                .credentials = l->config.credentials,
		                                .handler = &link_handler,
		                                .user = l,
		                                .source = link_choose_source(l, l->target),
		                                .seeks_leader = l->is_seeking,
		                                .is_patient = is_agent,
		                                .is_urgent = is_agent ? link_is_urgent(l) : !l->is_seeking };
	if (conn_connect(l->loop, &config, &l->conn, &err) != 0) {
		l->conn = NULL;
		log_warn("manager-address", "manager=%s text=\"%s\"", l->target, err.text);
		wait_and_retry(l);
	}
}

// ---- life ----

int manager_link_create(uv_loop_t *loop, const struct manager_link_config *config, struct manager_link **ret_link,
                        struct error *err)
{
	struct manager_link *l = memory_array(1, sizeof *l);
	if (l == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	l->loop = loop;
	l->config = *config;
	l->config.managers = NULL;
	l->offers_status = config->subscribes;
	l->led_ms = uv_now(loop);
	l->config.credentials = credentials_ref(config->credentials);
	l->backoff_ms = BACKOFF_MIN_MS;
	int code = manager_list_init(&l->managers, config->n_managers, config->managers, err);
	if (code != 0) {
		credentials_unref(l->config.credentials);
		memory_free(l);
		return code;
	}
	if (config->subscribes)
		credentials_follow_ca_renewal(config->credentials);
	if (config->managers_dir != NULL)
		manager_list_load(&l->managers, config->managers_dir);
	uv_timer_init(loop, &l->retry);
	uv_timer_init(loop, &l->deadlines);
	uv_timer_init(loop, &l->review);
	l->retry.data = l->deadlines.data = l->review.data = l;
	l->n_open_handles = 3;
	store_init(&l->revoked);
	periodic_schedule(&l->review, on_review, REVIEW_MS);
	try_next(l);
	*ret_link = l;
	return 0;
}

static void on_timer_closed(uv_handle_t *handle)
{
	struct manager_link *l = handle->data;
	if (--l->n_open_handles > 0)
		return;
	credentials_unref(l->config.credentials);
	memory_free(l);
}

void manager_link_destroy(struct manager_link *link)
{
	if (link == NULL)
		return;
	struct error stopping = { 0 };
	error_set(&stopping, ERR_UNAVAILABLE, "the program is stopping");
	link_fail_all(link, &stopping);
	if (link->conn != NULL) {
		conn_set_user(link->conn, NULL);
		conn_close(link->conn);
	}
	link_drop_update(link);
	link_close_standbys(link);
	uv_close((uv_handle_t *)&link->retry, on_timer_closed);
	uv_close((uv_handle_t *)&link->deadlines, on_timer_closed);
	uv_close((uv_handle_t *)&link->review, on_timer_closed);
	renewal_fini(&link->renewal);
	store_fini(&link->revoked);
}

uint64_t manager_link_received_bytes(const struct manager_link *l)
{
	return l->n_received_bytes;
}

bool manager_link_is_up(const struct manager_link *link)
{
	return link->is_up;
}

uint32_t manager_link_site_schema(const struct manager_link *link)
{
	return link->site_schema;
}

bool manager_link_has_networks(const struct manager_link *link)
{
	return link->has_networks;
}

struct credentials *manager_link_credentials(const struct manager_link *link)
{
	return link->config.credentials;
}
