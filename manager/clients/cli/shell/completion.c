#include "manager/clients/cli/shell/completion.h"

#include <ctype.h>
#include <string.h>

#include "common/model/objects/machine.h"
#include "manager/clients/api/base/private_addresses.h"
#include "manager/clients/cli/shell/call.h"
#include "manager/clients/cli/shell/dispatch.h"
#include "manager/core/queries/query_filter.h"

#define TIMEOUT_MS 1000
#define OFFERS_MAX 1000
#define MEMBER_PAGES_MAX 8

static const enum object_kind kinds[] = {
	[OFFER_VIP] = OBJECT_VIP,     [OFFER_DIP] = OBJECT_DIP,         [OFFER_VM] = OBJECT_DIP,
	[OFFER_MUX] = OBJECT_MUX,     [OFFER_HOST] = OBJECT_HOST,       [OFFER_POOL] = OBJECT_POOL,
	[OFFER_GROUP] = OBJECT_GROUP, [OFFER_OWN_GROUP] = OBJECT_GROUP, [OFFER_NETWORK] = OBJECT_NETWORK,
};

// The beginning of the word that is complete already: "--roles=mux," of "--roles=mux,ag".
static struct {
	const char *text;
	int n;
} lead = { "", 0 };

static void offer(const char *typed, const char *candidate)
{
	if (strncmp(candidate, typed, strlen(typed)) == 0)
		printf("%.*s%s\n", lead.n, lead.text, candidate);
}

static void offer_nouns(const char *typed)
{
	json_auto_t *seen = json_object();
	EACH_COMMAND (c, dispatch_table)
		if (json_object_get(seen, c->noun) == nullptr && json_object_set_new(seen, c->noun, json_true()) == 0)
			offer(typed, c->noun);
	offer(typed, "help");
}

static void offer_verbs(const char *typed, const char *noun)
{
	EACH_COMMAND (c, dispatch_table)
		if (c->verb != nullptr && strcmp(c->noun, noun) == 0)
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
	offer(typed, private_format_dip(cli->client, addr, text) != nullptr ? text : ip_addr_format(addr, text));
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

// Writes the name of the object as this kind of value takes it, or "" if it has none. Returns buf.
static const char *format_name(enum completion what, const void *object, char buf[VIP_NAME_BYTES])
{
	const struct security_group *group = object;
	const struct dip_info *dip = object;
	const char *name = "";
	if (what == OFFER_VIP)
		name = ((const struct vip_config *)object)->name;
	else if (what == OFFER_POOL)
		name = ((const struct pool *)object)->name;
	else if (what == OFFER_NETWORK)
		name = ((const struct network *)object)->name;
	else if (what == OFFER_GROUP || what == OFFER_OWN_GROUP)
		name = group->name;
	else if (what == OFFER_DIP || !dip_info_is_machine(dip))
		name = dip->vm;
	if (what == OFFER_GROUP)
		text_format(buf, VIP_NAME_BYTES, "%s/%s", group->tenant, name);
	else
		text_copy(buf, VIP_NAME_BYTES, name);
	return buf;
}

// Prints the names that begin with the typed text. The managers search only by key, so this reads the first objects of
// the kind.
static void ask_for_names(const char *typed, struct cli *cli, enum completion what)
{
	char name[VIP_NAME_BYTES];
	struct query query = query_all(kinds[what], 0);
	query.limit = OFFERS_MAX;
	if (cli_query(cli, query) != STATUS_DONE)
		return;
	const struct paged_array *objects = store_objects(&cli->state, kinds[what]);
	for (uint32_t i = 0; i < objects->n; i++)
		if (format_name(what, store_at(objects, i), name)[0] != '\0')
			offer(typed, name);
	if (typed[0] != '\0' && objects->n == OFFERS_MAX)
		offer(typed, typed);
}

static void ask_for_tenants(const char *typed, struct cli *cli)
{
	json_auto_t *page = nullptr;
	if (cli_call(cli, "tenant.list", json_pack("{s:i}", "limit", OFFERS_MAX), &page) != STATUS_DONE)
		return;
	const json_t *items = json_object_get(page, "items");
	for (size_t i = 0; i < json_array_size(items); i++)
		offer(typed, json_get_text(json_array_get(items, i), "tenant"));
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
	// The list is cut short. The shell would complete its common prefix, which the missing objects may not share.
	if (typed[0] != '\0' && store_objects(&cli->state, kind)->n + cli->state.stopped.n >= OFFERS_MAX)
		offer(typed, typed);
	if (kind == OBJECT_VIP && (typed[0] == '\0' || vip_name_is_valid(typed)))
		ask_for_names(typed, cli, OFFER_VIP);
	if (kind == OBJECT_DIP && isalpha((unsigned char)typed[0]))
		ask_for_names(typed, cli, OFFER_DIP);
}

static enum completion completion_of(const struct parameter *p)
{
	static const enum completion of_types[VALUE_VIP] = {
		[VALUE_TENANT] = OFFER_TENANT, [VALUE_OWN_GROUP] = OFFER_OWN_GROUP, [VALUE_MUX] = OFFER_MUX,
		[VALUE_HOST] = OFFER_HOST,     [VALUE_GROUP] = OFFER_GROUP,         [VALUE_NETWORK] = OFFER_NETWORK,
		[VALUE_NEW_VM] = OFFER_VM,     [VALUE_RUNNING_VM] = OFFER_VM,       [VALUE_CLIENT] = OFFER_DIP,
	};
	if (p->completion != OFFER_NOTHING)
		return p->completion;
	if (parameter_may_name_vip(p))
		return OFFER_VIP;
	if (strcmp(PARAMETER_ARGUMENT_TEXT(p), "tenant") == 0)
		return OFFER_TENANT;
	return strcmp(p->name, "--network") == 0 ? OFFER_NETWORK : of_types[p->type];
}

// Prints the literal words of a parameter. In a placeholder like "SERVER|none", these are the words in lower case.
static void offer_words(const char *typed, const struct parameter *p)
{
	char word[PARAMETER_USAGE_BYTES];
	const char *words = p->words != nullptr ? p->words : p->placeholder;
	for (size_t n; words != nullptr && *words != '\0'; words += n + (words[n] == '|')) {
		n = strcspn(words, "|");
		if (islower((unsigned char)words[0]) && text_format(word, sizeof word, "%.*s", (int)n, words))
			offer(typed, word);
	}
}

// Prints the completions of a parameter's value, which begins at word[n_before]. `p` may be NULL.
static void offer_values(const char *word, size_t n_before, struct options *o, const struct parameter *p)
{
	struct cli cli = { .options = o };
	const char *comma = strrchr(word, ',');
	if (p == nullptr)
		return;
	const char *typed = p->is_list && comma != nullptr ? comma + 1 : word + n_before;
	const enum completion what = completion_of(p);
	lead.text = word;
	lead.n = (int)(typed - word);
	o->timeout_ms = TIMEOUT_MS;
	offer_words(typed, p);
	if (what == OFFER_TENANT) {
		ask_for_tenants(typed, &cli);
	} else if (what == OFFER_SERVER) { // the shells drop names that come twice
		ask_for_keys(typed, &cli, OBJECT_HOST);
		ask_for_keys(typed, &cli, OBJECT_MUX);
	} else if (what == OFFER_VIP || what == OFFER_DIP || what == OFFER_MUX || what == OFFER_HOST) {
		ask_for_keys(typed, &cli, kinds[what]);
	} else if (what != OFFER_NOTHING) {
		ask_for_names(typed, &cli, what);
	}
	cli_fini(&cli);
}

// Finds the option that the word begins with. Options may come before the command, and then any command's option
// counts.
static const struct parameter *find_option(const struct command *c, const char *word)
{
	char name[PARAMETER_USAGE_BYTES];
	text_format(name, sizeof name, "%.*s", (int)strcspn(word, "="), word);
	EACH_PARAMETER (p, global_options)
		if (strcmp(p->name, name) == 0 || (p->letter != '\0' && name[1] == p->letter && name[2] == '\0'))
			return p;
	if (c != nullptr)
		return command_option(c, name);
	EACH_COMMAND (other, dispatch_table)
		if (command_option(other, name) != nullptr)
			return command_option(other, name);
	return nullptr;
}

static const struct parameter *find_operand(const struct command *c, int index)
{
	EACH_PARAMETER (p, c->operands)
		if (index-- == 0)
			return p;
	return nullptr;
}

void completion_print(int n_words, char **words)
{
	struct options o;
	int n_taken = 0;
	if (n_words < 1)
		return;
	const char *typed = words[n_words - 1];
	const char *last = n_words > 1 ? words[n_words - 2] : "";
	const bool lacks_value = options_parse(dispatch_table, n_words - 1, words, &o, nullptr) != 0;
	if (lacks_value && (last[0] != '-' || options_parse(dispatch_table, n_words - 2, words, &o, nullptr) != 0))
		return;
	const int first = o.n_operands > 0 && strcmp(o.operands[0], "help") == 0;
	const struct command *c =
		o.n_operands > first ? dispatch_find(o.operands[first], o.operands[first + 1], &n_taken) : nullptr;
	if (lacks_value) {
		offer_values(typed, 0, &o, find_option(c, last));
	} else if (typed[0] == '-' && strchr(typed, '=') != nullptr) {
		offer_values(typed, strcspn(typed, "=") + 1, &o, find_option(c, typed));
	} else if (typed[0] == '-') {
		offer_options(typed, global_options);
		offer_options(typed, c != nullptr ? c->options : nullptr);
	} else if (o.n_operands == first) {
		offer_nouns(typed);
	} else if (c == nullptr && o.n_operands == first + 1) {
		offer_verbs(typed, o.operands[first]);
	} else if (c != nullptr && first == 0) {
		offer_values(typed, 0, &o, find_operand(c, o.n_operands - n_taken));
	}
}
