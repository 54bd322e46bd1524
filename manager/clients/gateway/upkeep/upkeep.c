#include "manager/clients/gateway/upkeep/upkeep.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/log.h"
#include "common/io/rpc/manager_link.h"
#include "common/io/rpc/manager_list.h"
#include "common/tls/certificate_text.h"
#include "common/tls/pki.h"

// A replacement of the issuer waits for two rounds, so the longest pause is short.
enum { SHORTEST_PAUSE_MS = 500, LONGEST_PAUSE_MS = 5000, ANSWER_MS = 20000, ROUNDS_IN_A_LIFE = 16 };

// Rounds share their link and their signing request while nothing changes, since both cost milliseconds. A new
// certificate needs a new link, because the leader evaluates the certificate with which a connection began.
struct upkeep {
	struct upkeep_config config;
	struct credentials *credentials;
	uv_timer_t timer;
	struct manager_link *link; // if NULL, the next round makes a link and a signing request
	uint32_t link_generation; // of the credentials
	bool is_link_outdated;
	struct pki_pair request;
	struct manager_list list; // as it is saved
	struct upkeep_managers told; // to on_change
	uint32_t told_generation;
	uint32_t n_failures; // in a row
	struct error failure; // the last one, which is logged once
};

static void begin_round(uv_timer_t *timer);

static uint64_t pause_ms(const struct upkeep *u)
{
	const struct certificate *c = credentials_certificate(u->credentials);
	uint64_t ms = (c->until_s - c->from_s) * 1000 / ROUNDS_IN_A_LIFE;
	if (u->n_failures > 0 && u->n_failures * 1000ull < ms)
		ms = u->n_failures * 1000ull;
	return ms < SHORTEST_PAUSE_MS ? SHORTEST_PAUSE_MS : ms > LONGEST_PAUSE_MS ? LONGEST_PAUSE_MS : ms;
}

static void close_link(struct upkeep *u)
{
	manager_link_destroy(u->link);
	u->link = nullptr;
	pki_pair_fini(&u->request);
}

static void end_round(uv_timer_t *timer)
{
	struct upkeep *u = timer->data;
	if (u->is_link_outdated || u->n_failures > 0)
		close_link(u);
	uv_timer_start(timer, begin_round, pause_ms(u), 0);
}

// The timer ends the round, because a link cannot be destroyed in its own callback.
static void conclude_round(struct upkeep *u, const struct error *outcome)
{
	if (outcome->code != 0 && outcome->code != u->failure.code)
		log_warn("certificate-not-renewed", "text=\"%s\"", outcome->text);
	u->failure = *outcome;
	u->n_failures = outcome->code != 0 ? u->n_failures + 1 : 0;
	uv_timer_start(&u->timer, end_round, 0, 0);
}

static struct upkeep_managers save_managers(struct upkeep *u, const struct join_reply *reply)
{
	struct upkeep_managers managers = {};
	manager_list_forget(&u->list);
	for (uint32_t i = 0; i < reply->n_managers; i++)
		manager_list_on_change(&u->list, &(struct change){ .key.kind = OBJECT_MANAGER, .manager = reply->managers[i] });
	manager_list_save(&u->list);
	for (; managers.n < u->list.n_known; managers.n++)
		text_copy(managers.items[managers.n], ENDPOINT_TEXT_BYTES, u->list.known[managers.n].api);
	return managers.n > 0 ? managers : u->config.managers;
}

static void take_reply(struct upkeep *u, const struct join_reply *reply, struct error *err)
{
	const struct credentials_pem pem = { reply->authorities, reply->chains[JOIN_GATEWAY], u->request.key };
	const struct upkeep_managers managers = save_managers(u, reply);
	if (pem.certificate != nullptr && credentials_install(u->credentials, &pem, err) == 0)
		log_info("certificate-renewed", "until=\"%s\"",
		         CERTIFICATE_TIME_TEXT(credentials_certificate(u->credentials)->until_s));
	if (memcmp(&managers, &u->told, sizeof managers) == 0 &&
	    credentials_generation(u->credentials) == u->told_generation)
		return;
	u->is_link_outdated = true;
	u->told = managers;
	u->told_generation = credentials_generation(u->credentials);
	u->config.on_change(&managers, u->config.user);
}

static void on_reply(struct message *reply, const struct error *failure, void *user)
{
	struct upkeep *u = user;
	struct error err = {};
	if (uv_is_closing((uv_handle_t *)&u->timer))
		return;
	if (reply == nullptr)
		err = *failure;
	else if (reply->type != MESSAGE_JOIN_REPLY)
		error_set(&err, ERR_MALFORMED, "the leader's answer is of another kind");
	else
		take_reply(u, &reply->join_reply, &err);
	conclude_round(u, &err);
}

static int provide_link(struct upkeep *u, struct error *err)
{
	conn_refresh(u->credentials);
	if (u->link != nullptr && u->link_generation == credentials_generation(u->credentials))
		return 0;
	close_link(u);
	u->link_generation = credentials_generation(u->credentials);
	u->is_link_outdated = false;
	const char *managers[REPLICAS_MAX];
	for (uint32_t i = 0; i < u->config.managers.n; i++)
		managers[i] = u->config.managers.items[i];
	const struct manager_link_config config = { .managers = managers,
		                                        .n_managers = u->config.managers.n,
		                                        .managers_dir = u->config.tls_dir,
		                                        .credentials = u->credentials };
	TRY(pki_make_request(&u->request, err));
	return manager_link_create(u->timer.loop, &config, &u->link, err);
}

static void begin_round(uv_timer_t *timer)
{
	struct upkeep *u = timer->data;
	struct error err = {};
	if (provide_link(u, &err) == 0) {
		const struct message m = { .type = MESSAGE_JOIN_REQUEST,
			                       .issuer_generation = issuer_list_generation(credentials_issuers(u->credentials)),
			                       .join_request.requests[JOIN_GATEWAY] = u->request.certificate };
		if (manager_link_request(u->link, &m, ANSWER_MS, on_reply, u) == 0)
			return;
		error_set(&err, ERR_NO_MEMORY, "out of memory");
	}
	conclude_round(u, &err);
}

// Reports the saved managers at once. Those in the configuration may be gone, and the first callers should not wait for
// them.
static void begin_first_round(uv_timer_t *timer)
{
	struct upkeep *u = timer->data;
	struct upkeep_managers saved = {};
	for (; saved.n < u->list.n_configured && saved.n < REPLICAS_MAX; saved.n++)
		memcpy(saved.items[saved.n], u->list.configured[saved.n], ENDPOINT_TEXT_BYTES);
	if (saved.n > 0)
		u->config.on_change(&saved, u->config.user);
	begin_round(timer);
}

int upkeep_create(uv_loop_t *loop, const struct upkeep_config *config, struct upkeep **ret_upkeep, struct error *err)
{
	SCOPED_MEMORY struct upkeep *u = memory_array(1, sizeof *u);
	if (u == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	TRY(credentials_load(config->tls_dir, &u->credentials, err));
	credentials_follow_ca_renewal(u->credentials);
	u->config = *config;
	manager_list_load(&u->list, config->tls_dir);
	uv_timer_init(loop, &u->timer);
	u->timer.data = u;
	uv_timer_start(&u->timer, begin_first_round, 0, 0);
	*ret_upkeep = TAKE(u);
	return 0;
}

static void on_closed(uv_handle_t *timer)
{
	memory_free(timer->data);
}

void upkeep_destroy(struct upkeep *u)
{
	if (u == nullptr)
		return;
	uv_close((uv_handle_t *)&u->timer, on_closed);
	close_link(u);
	credentials_unref(u->credentials);
}
