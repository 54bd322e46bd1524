#include "manager/clients/cli/site/holders.h"

#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/model/value_text.h"
#include "manager/clients/cli/pki/revocation_commands.h"
#include "manager/clients/cli/shell/polling.h"
#include "manager/clients/rpc/access_client.h"

enum { REPORT_MS = 6000 }; // a small site is done sooner

static int compare_holders(const void *a, const void *b)
{
	const struct identity *x = &((const struct holder *)a)->who;
	const struct identity *y = &((const struct holder *)b)->who;
	return x->role != y->role ? (int)x->role - (int)y->role : strcmp(x->name, y->name);
}

static bool has_holder(const struct holders *h, const struct identity *who)
{
	for (uint32_t i = 0; i < h->n; i++)
		if (identity_equal(&h->items[i].who, who))
			return true;
	return false;
}

// The search for holders. It remembers a failure, so that its steps need not.
struct search {
	const struct store *state;
	const char *except;
	struct holders *holders;
	struct error err;
};

static void add_holder(struct search *s, enum identity_role role, const char *name, bool is_unreachable)
{
	struct holders *h = s->holders;
	struct holder holder = { .who.role = role, .is_unreachable = is_unreachable };
	text_copy(holder.who.name, sizeof holder.who.name, name);
	const struct standing *standing = store_lookup_standing(s->state, &holder.who);
	if (standing != nullptr && standing->state != STANDING_ADMITTED)
		return;
	if (role != IDENTITY_TENANT && strcmp(name, s->except) == 0)
		return;
	struct holder *items = memory_grow(h->items, h->n, &h->capacity, sizeof *items);
	if (items == nullptr) {
		error_set(&s->err, ERR_NO_MEMORY, "out of memory");
		return;
	}
	h->items = items;
	h->items[h->n++] = holder;
}

static void add_gateways(struct cli *cli, struct search *s)
{
	struct access_reply reply;
	if (access_client_ask(cli->client, &(struct access_request){ .step = ACCESS_GATEWAYS }, &reply, &s->err) != 0)
		return;
	for (uint32_t i = 0; i < reply.n_gateways; i++)
		add_holder(s, IDENTITY_GATEWAY, reply.gateways[i].name, false);
	access_reply_fini(&reply);
}

// Adds the connected Kubernetes controllers and unlisted gateways, which the state does not name. The managers renew
// the certificates of the controllers, but not of those gateways.
static void add_connected(struct cli *cli, struct search *s)
{
	SCOPED_MEMORY struct sighting *items = nullptr;
	uint32_t n = 0;
	if (certificates_fetch(cli, &items, &n, &s->err) != 0)
		return;
	for (uint32_t i = 0; i < n; i++) {
		const struct identity *who = &items[i].who;
		const struct grant *g = who->role == IDENTITY_TENANT ? store_lookup_grant(s->state, who) : nullptr;
		const bool is_controller = g != nullptr && (g->verbs & GRANT_RENEW) != 0;
		const bool is_gateway = who->role == IDENTITY_GATEWAY;
		if ((is_controller || is_gateway) && items[i].n_connections > 0 && !has_holder(s->holders, who))
			add_holder(s, who->role, who->name, is_gateway);
	}
}

enum status holders_find(struct cli *cli, const char *except, struct holders *h)
{
	static const enum object_kind kinds[] = { OBJECT_HOST, OBJECT_GRANT, OBJECT_STANDING };
	struct search s = { .state = &cli->state, .except = except, .holders = h };
	enum status status = cli_query(cli, query_all(OBJECT_MUX, 0));
	for (size_t i = 0; status == STATUS_DONE && i < countof(kinds); i++)
		status = cli_query_more(cli, query_all(kinds[i], 0));
	if (status != STATUS_DONE)
		return status;
	add_gateways(cli, &s);
	if (s.err.code == 0)
		add_connected(cli, &s);
	for (uint32_t i = 0; i < s.state->muxes.n; i++)
		add_holder(&s, IDENTITY_MUX, store_mux(s.state, i)->name, false);
	for (uint32_t i = 0; i < s.state->hosts.n; i++)
		if (!store_host(s.state, i)->awaits_agent)
			add_holder(&s, IDENTITY_AGENT, store_host(s.state, i)->name, false);
	if (h->n > 0)
		qsort(h->items, h->n, sizeof *h->items, compare_holders);
	return s.err.code == 0 ? STATUS_DONE : cli_report(&s.err);
}

void holders_fini(struct holders *h)
{
	memory_free(h->items);
	*h = (struct holders){};
}

// Returns true if the program has this generation of the issuer list. A controller reports its list only once a minute,
// so before the replacement its connection is enough. A list that is ahead of the managers' list has come from somebody
// else.
static bool has_generation(const struct sighting *s, uint64_t generation)
{
	if (generation == ISSUER_LIST_NO_GENERATION)
		return s->who.role == IDENTITY_TENANT || s->issuer_generation != 0;
	return s->issuer_generation == generation;
}

static int mark_done(struct cli *cli, struct holders *h, uint64_t generation, struct error *err)
{
	SCOPED_MEMORY struct sighting *items = nullptr;
	uint32_t n = 0;
	TRY(certificates_fetch(cli, &items, &n, err));
	for (uint32_t i = 0; i < n && h->n > 0; i++) {
		const struct holder key = { .who = items[i].who };
		struct holder *holder = bsearch(&key, h->items, h->n, sizeof key, compare_holders);
		if (holder != nullptr && has_generation(&items[i], generation))
			holder->is_done = true;
	}
	return 0;
}

static uint32_t count_awaited(const struct holders *h)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < h->n; i++)
		n += !h->items[i].is_done && !h->items[i].is_unreachable;
	return n;
}

// The managers reconnect to each other during a replacement, so a query may meet an election.
enum status holders_wait(struct cli *cli, struct holders *h, uint64_t generation, uint32_t timeout_ms,
                         uint32_t *ret_n_left)
{
	struct polling polling = polling_begin(100, 500, timeout_ms);
	struct error err;
	for (uint32_t i = 0; i < h->n; i++)
		h->items[i].is_done = false;
	uint32_t n_left = count_awaited(h);
	uint64_t report_ms = clock_ms(CLOCK_MONOTONIC) + REPORT_MS;
	do {
		err = (struct error){};
		if (mark_done(cli, h, generation, &err) == 0 && count_awaited(h) < n_left)
			polling = polling_begin(100, 500, timeout_ms);
		n_left = count_awaited(h);
		if (n_left > 0 && clock_ms(CLOCK_MONOTONIC) >= report_ms) {
			fprintf(stderr, "waiting for %u of %u programs\n", n_left, h->n);
			report_ms = clock_ms(CLOCK_MONOTONIC) + REPORT_MS;
		}
	} while (n_left > 0 && err.code != ERR_DENIED && polling_pause(&polling));
	for (uint32_t i = 0; i < h->n; i++)
		h->items[i].is_unreachable |= !h->items[i].is_done;
	*ret_n_left = n_left;
	return err.code == 0 || n_left == 0 ? STATUS_DONE : cli_report(&err);
}

json_t *holders_list_unreachable(const struct holders *h)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < h->n; i++)
		if (h->items[i].is_unreachable)
			json_array_append_new(list, json_string(IDENTITY_TEXT(&h->items[i].who)));
	return list;
}
