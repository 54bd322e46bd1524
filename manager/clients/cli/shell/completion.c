#include "manager/clients/cli/shell/completion.h"

#include <string.h>

#include "manager/clients/api/base/private_addresses.h"
#include "manager/clients/cli/shell/dispatch.h"
#include "manager/core/queries/query_filter.h"

#define TIMEOUT_MS 1000
#define OFFERS_MAX 1000
#define MEMBER_PAGES_MAX 8

static void offer(const char *typed, const char *candidate)
{
	if (strncmp(candidate, typed, strlen(typed)) == 0)
		puts(candidate);
}

static void offer_nouns(const char *typed)
{
	json_t *seen = json_object();
	EACH_COMMAND (c, dispatch_table)
		if (json_object_get(seen, c->noun) == NULL && json_object_set_new(seen, c->noun, json_true()) == 0)
			offer(typed, c->noun);
	json_decref(seen);
	offer(typed, "help");
}

static void offer_verbs(const char *typed, const char *noun)
{
	EACH_COMMAND (c, dispatch_table)
		if (c->verb != NULL && strcmp(c->noun, noun) == 0)
			offer(typed, c->verb);
}

static void offer_options(const char *typed, const struct parameter *options)
{
	EACH_PARAMETER (p, options)
		offer(typed, p->name);
}

static void offer_addr(const char *typed, struct cli *cli, const struct ip_addr *addr)
{
	char text[MEMBER_TEXT_BYTES];
	offer(typed, private_format_dip(cli->client, addr, text) != NULL ? text : ip_addr_format(addr, text));
}

static void offer_objects(const char *typed, struct cli *cli, enum object_kind kind)
{
	const struct store *state = &cli->state;
	for (uint32_t i = 0; kind == OBJECT_VIP && i < state->vips.n; i++)
		offer_addr(typed, cli, &store_vip(state, i)->vip);
	for (uint32_t i = 0; kind == OBJECT_DIP && i < store_n_addresses(state); i++)
		offer_addr(typed, cli, &store_address(state, i)->dip);
	for (uint32_t i = 0; kind == OBJECT_MUX && i < state->muxes.n; i++)
		offer(typed, store_mux(state, i)->name);
	for (uint32_t i = 0; kind == OBJECT_HOST && i < state->hosts.n; i++)
		offer(typed, store_host(state, i)->name);
}

// The managers search only by address, so this reads the first objects of the kind.
static void ask_for_names(const char *typed, struct cli *cli, enum object_kind kind)
{
	struct query query = query_all(kind, 0);
	query.limit = OFFERS_MAX;
	if (cli_query(cli, query) != STATUS_DONE)
		return;
	const struct paged_array *objects = store_objects(&cli->state, kind);
	for (uint32_t i = 0; i < objects->n; i++) {
		const char *name =
			kind == OBJECT_VIP ? store_vip(&cli->state, i)->name : ((const struct pool *)store_at(objects, i))->name;
		if (name[0] != '\0')
			offer(typed, name);
	}
	if (typed[0] != '\0' && objects->n == OFFERS_MAX)
		puts(typed);
}

static void ask_for_keys(const char *typed, struct cli *cli, enum object_kind kind)
{
	struct query query = query_name(kind, QUERY_PREFIX, typed, 0);
	query.limit = OFFERS_MAX;
	if (cli_query(cli, query) != STATUS_DONE)
		return;
	// A private address is no key, so only the filter finds it.
	struct query members = { .kind = kind, .limit = OFFERS_MAX, .max_pages = MEMBER_PAGES_MAX };
	query_filter_set_text(members.filter.text, sizeof members.filter.text, typed);
	if (typed[0] != '\0' && client_has_networks(cli->client) && cli_query_more(cli, members) != STATUS_DONE)
		return;
	offer_objects(typed, cli, kind);
	// The shell would complete what these have in common, and the others may not have it.
	if (typed[0] != '\0' && !client_has_everything(cli->client) &&
	    store_objects(&cli->state, kind)->n + cli->state.stopped.n >= OFFERS_MAX)
		puts(typed);
	if (kind == OBJECT_VIP && (typed[0] == '\0' || vip_name_is_valid(typed)))
		ask_for_names(typed, cli, OBJECT_VIP);
}

// The row may be NULL.
static void offer_values(const char *typed, struct options *o, const struct parameter *p)
{
	static const enum object_kind kinds[] = {
		[OFFER_VIP] = OBJECT_VIP, [OFFER_DIP] = OBJECT_DIP, [OFFER_MUX] = OBJECT_MUX, [OFFER_HOST] = OBJECT_HOST
	};
	struct cli cli = { .options = o };
	o->timeout_ms = TIMEOUT_MS;
	if (p != NULL && p->completion == OFFER_POOL)
		ask_for_names(typed, &cli, OBJECT_POOL);
	else if (p != NULL && p->completion != OFFER_NOTHING)
		ask_for_keys(typed, &cli, kinds[p->completion]);
	cli_fini(&cli);
}

// Options may come before the command, so that of any command counts.
static const struct parameter *find_completed_option(const char *name)
{
	EACH_COMMAND (c, dispatch_table) {
		const struct parameter *p = command_option(c, name);
		if (p != NULL && p->completion != OFFER_NOTHING)
			return p;
	}
	return NULL;
}

static const struct parameter *find_operand(const struct command *c, int index)
{
	EACH_PARAMETER (p, c->operands)
		if (index-- == 0)
			return p;
	return NULL;
}

void completion_print(int n_words, char **words)
{
	struct options o;
	int n_taken = 0;
	if (n_words < 1)
		return;
	const char *typed = words[n_words - 1];
	const char *last = n_words > 1 ? words[n_words - 2] : "";
	if (options_parse(dispatch_table, n_words - 1, words, &o, NULL) != 0) { // the last option lacks its value
		if (strcmp(last, "-o") == 0 || strcmp(last, "--output") == 0) {
			offer(typed, "text");
			offer(typed, "json");
		} else if (strncmp(last, "--", 2) == 0 && options_parse(dispatch_table, n_words - 2, words, &o, NULL) == 0) {
			offer_values(typed, &o, find_completed_option(last));
		}
		return;
	}
	const int first = o.n_operands > 0 && strcmp(o.operands[0], "help") == 0;
	const struct command *c =
		o.n_operands > first ? dispatch_find(o.operands[first], o.operands[first + 1], &n_taken) : NULL;
	if (typed[0] == '-') {
		offer_options(typed, global_options);
		offer_options(typed, c != NULL ? c->options : NULL);
	} else if (o.n_operands == first) {
		offer_nouns(typed);
	} else if (c == NULL && o.n_operands == first + 1) {
		offer_verbs(typed, o.operands[first]);
	} else if (c != NULL && first == 0) {
		offer_values(typed, &o, find_operand(c, o.n_operands - n_taken));
	}
}
