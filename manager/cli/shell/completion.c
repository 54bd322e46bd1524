#include "manager/cli/shell/completion.h"

#include <string.h>

#include "common/base/memory.h"
#include "manager/api/base/private_addresses.h"
#include "manager/cli/shell/dispatch.h"
#include "manager/core/query/query_filter.h"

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
	for (const struct command *const *group = dispatch_table; *group != NULL; group++)
		for (const struct command *c = *group; c->noun != NULL; c++)
			if (json_object_get(seen, c->noun) == NULL && json_object_set_new(seen, c->noun, json_true()) == 0)
				offer(typed, c->noun);
	json_decref(seen);
	offer(typed, "help");
}

static void offer_verbs(const char *typed, const char *noun)
{
	for (const struct command *const *group = dispatch_table; *group != NULL; group++)
		for (const struct command *c = *group; c->noun != NULL; c++)
			if (c->verb != NULL && strcmp(c->noun, noun) == 0)
				offer(typed, c->verb);
}

static void offer_options(const char *typed, const struct command *c)
{
	char name[OPTION_NAME_BYTES];
	for (const struct global_option *g = global_options; g->usage != NULL; g++)
		offer(typed, option_name(g->usage, name));
	for (option_set bit = 1; c != NULL && bit < OPTION_BIT(OPTION_BITS); bit <<= 1)
		if (((c->required | c->optional) & bit) != 0)
			offer(typed, option_name(option_usage(bit), name));
}

static void offer_addr(const char *typed, struct cli *cli, const struct ip_addr *addr)
{
	char text[IP_ADDR_TEXT_BYTES];
	char *member = private_show_text(cli->client, ip_addr_format(addr, text));
	offer(typed, member != NULL ? member : text);
	memory_free(member);
}

static void offer_objects(const char *typed, struct cli *cli, const char *kind)
{
	const struct store *state = &cli->state;
	for (uint32_t i = 0; strcmp(kind, "vip") == 0 && i < state->vips.n; i++)
		offer_addr(typed, cli, &store_vip(state, i)->vip);
	for (uint32_t i = 0; strcmp(kind, "dip") == 0 && i < store_n_addresses(state); i++)
		offer_addr(typed, cli, &store_address(state, i)->dip);
	for (uint32_t i = 0; strcmp(kind, "mux") == 0 && i < state->muxes.n; i++)
		offer(typed, store_mux(state, i)->name);
	for (uint32_t i = 0; strcmp(kind, "host") == 0 && i < state->hosts.n; i++)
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

static void ask_for_objects(const char *typed, struct options *o, const char *noun)
{
	static const enum object_kind kinds[] = { OBJECT_VIP, OBJECT_DIP, OBJECT_MUX, OBJECT_HOST };
	struct cli cli = { .options = o };
	o->timeout_ms = TIMEOUT_MS;
	for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
		struct query query = query_name(kinds[i], QUERY_PREFIX, typed, 0);
		query.limit = OFFERS_MAX;
		if (strcmp(noun, object_type_of(kinds[i])->name) != 0 || cli_query(&cli, query) != STATUS_DONE)
			continue;
		// A private address is no key, so only the filter finds it.
		struct query members = { .kind = kinds[i], .limit = OFFERS_MAX, .max_pages = MEMBER_PAGES_MAX };
		query_filter_set_text(members.filter.text, sizeof members.filter.text, typed);
		if (typed[0] != '\0' && client_has_networks(cli.client) && cli_query_more(&cli, members) != STATUS_DONE)
			continue;
		offer_objects(typed, &cli, noun);
		// The shell would complete what these have in common, and the others may not have it.
		if (typed[0] != '\0' && !client_has_everything(cli.client) &&
		    store_objects(&cli.state, kinds[i])->n + cli.state.stopped.n >= OFFERS_MAX)
			puts(typed);
		if (kinds[i] == OBJECT_VIP && (typed[0] == '\0' || vip_name_is_valid(typed)))
			ask_for_names(typed, &cli, OBJECT_VIP);
	}
	if (strcmp(noun, "pool") == 0)
		ask_for_names(typed, &cli, OBJECT_POOL);
	cli_fini(&cli);
}

// By the word that stands for it in the command's usage.
static const char *kind_of_operand(const struct command *c, int index)
{
	const char *word = index == 0 ? c->operand : strchr(c->operand, ' ');
	if (word == NULL || index > 1)
		return "";
	word += strspn(word, " [");
	if (strncmp(word, "NAME", 4) == 0)
		return c->noun;
	static const char *const kinds[][2] = { { "VIP", "vip" }, { "DIP", "dip" }, { "MUX", "mux" }, { "HOST", "host" } };
	for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
		if (strncmp(word, kinds[i][0], strlen(kinds[i][0])) == 0)
			return kinds[i][1];
	return "";
}

void completion_print(int n_words, char **words)
{
	struct options o;
	int n_taken = 0;
	if (n_words < 1)
		return;
	const char *typed = words[n_words - 1];
	const char *last = n_words > 1 ? words[n_words - 2] : "";
	if (options_parse(n_words - 1, words, &o, NULL) != 0) { // the last option lacks its value
		if (strcmp(last, "-o") == 0 || strcmp(last, "--output") == 0) {
			offer(typed, "text");
			offer(typed, "json");
		} else if (strncmp(last, "--", 2) == 0 && options_parse(n_words - 2, words, &o, NULL) == 0) {
			ask_for_objects(typed, &o, last + 2);
		}
		return;
	}
	const int first = o.n_operands > 0 && strcmp(o.operands[0], "help") == 0;
	const struct command *c =
		o.n_operands > first ? dispatch_find(o.operands[first], o.operands[first + 1], &n_taken) : NULL;
	if (typed[0] == '-')
		offer_options(typed, c);
	else if (o.n_operands == first)
		offer_nouns(typed);
	else if (c == NULL && o.n_operands == first + 1)
		offer_verbs(typed, o.operands[first]);
	else if (c != NULL && c->operand != NULL && first == 0)
		ask_for_objects(typed, &o, kind_of_operand(c, o.n_operands - n_taken));
}
