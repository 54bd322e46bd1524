#include "manager/cli/shell/vip_operands.h"

#include <ctype.h>
#include <string.h>

#define MATCHES_SHOWN 4

struct lookup {
	char name[VIP_NAME_BYTES];
	char tenant[NAME_BYTES]; // "": any
	uint64_t port; // 0: none
	uint32_t n_matches;
	struct ip_addr addr; // of the last one
	char matches[ERROR_TEXT_BYTES];
};

// False: it is no name, and the command says what is wrong with it.
static bool parse(const char *text, struct lookup *l)
{
	size_t n = strcspn(text, "@:");
	if (!text_format(l->name, sizeof l->name, "%.*s", (int)n, text) || !vip_name_is_valid(l->name))
		return false;
	text += n;
	n = strcspn(text, ":");
	if (n > 0 && (!text_format(l->tenant, sizeof l->tenant, "%.*s", (int)n - 1, text + 1) || !text_is_name(l->tenant)))
		return false;
	return text[n] == '\0' || text_parse_u64(text + n + 1, 1, UINT16_MAX, &l->port);
}

static void consider(struct lookup *l, const char *tenant, const char *name, const struct ip_addr *addr)
{
	char text[IP_ADDR_TEXT_BYTES];
	const size_t used = strlen(l->matches);
	if (strcmp(name, l->name) != 0 || (l->tenant[0] != '\0' && strcmp(tenant, l->tenant) != 0))
		return;
	l->addr = *addr;
	if (l->n_matches++ < MATCHES_SHOWN)
		(void)text_format(l->matches + used, sizeof l->matches - used, "%s%s of tenant %s", used > 0 ? ", " : "",
		                  ip_addr_format(addr, text), tenant);
}

static enum status search(const struct options *o, struct lookup *l)
{
	struct cli cli = { .options = o };
	const struct ip_addr id = vip_name_id(l->tenant, l->name);
	enum status status = cli_query(&cli, query_addr(OBJECT_VIP, QUERY_NAMED, &id, 0));
	for (uint32_t i = 0; i < cli.state.vips.n; i++) {
		const struct vip_config *vip = store_vip(&cli.state, i);
		consider(l, vip->tenant, vip->name, &vip->vip);
	}
	if (status == STATUS_DONE && l->n_matches == 0)
		status = cli_query_more(&cli, query_addr(OBJECT_REST, QUERY_NAMED, &id, 0));
	for (uint32_t i = 0; i < cli.state.rests.n; i++) {
		const struct pool_rest *rest = store_at(&cli.state.rests, i);
		consider(l, rest->tenant, rest->name, &rest->addr);
	}
	// A command line that 0.2.0 could run keeps its exit code, and so does what may be a mistyped address.
	const bool is_surely_name =
		l->tenant[0] != '\0' || (cli.context.dir[0] != '\0' && !isdigit((unsigned char)l->name[0]));
	cli_fini(&cli);
	return status == STATUS_DONE || is_surely_name ? status : STATUS_USAGE;
}

// An unknown name is STATUS_USAGE, as any word that is no address has always been.
static enum status resolve(const struct options *o, const char *what, const char **text, char buf[VIP_NAME_BYTES])
{
	struct lookup l = { 0 };
	if (*text == NULL || !parse(*text, &l))
		return STATUS_DONE;
	char prefix[ERROR_TEXT_BYTES];
	(void)text_format(prefix, sizeof prefix, "%s: \"%s\" is not an IP address; while looking it up as a name: ", what,
	                  l.name);
	cli_prefix_complaints(prefix);
	const enum status status = search(o, &l);
	cli_prefix_complaints("");
	if (status != STATUS_DONE)
		return status;
	if (l.n_matches == 0)
		cli_complain("%s: \"%s\" is not an IP address, and no VIP has that name; see `anantactl vip list`", what,
		             *text);
	else if (l.n_matches > 1)
		cli_complain("%s: %u VIPs are called \"%s\" (%s); give the address, or NAME@TENANT", what, l.n_matches, l.name,
		             l.matches);
	else
		*text = l.port != 0 ? ip_endpoint_format(&l.addr, (uint16_t)l.port, buf) : ip_addr_format(&l.addr, buf);
	return l.n_matches == 1 ? STATUS_DONE : STATUS_USAGE;
}

enum status vip_operands_resolve(const struct command *c, int n_words, struct options *o, struct vip_operands *room)
{
	const enum status status = resolve(o, "--vip", &o->values[__builtin_ctzll((uint64_t)OPTION_VIP)], room->option);
	const char *vip = c->operand != NULL ? strstr(c->operand, "VIP") : NULL;
	if (status != STATUS_DONE || vip == NULL)
		return status;
	for (const char *at = c->operand; at < vip; at++)
		n_words += *at == ' ';
	return resolve(o, "VIP", &o->operands[n_words], room->operand);
}
