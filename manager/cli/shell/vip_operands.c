#include "manager/cli/shell/vip_operands.h"

#include <ctype.h>
#include <string.h>

#include "common/model/typed_port.h"
#include "manager/api/facts/vip_find.h"
#include "manager/cli/shell/call.h"

struct lookup {
	struct typed_host host;
	struct vip_reference vip;
	struct error miss; // no VIP has the name, or several do
};

// False: it is no name, and the command says what is wrong with it.
static bool parse(const char *text, struct lookup *l)
{
	struct error err = { 0 };
	return typed_host_parse(text, &l->host, NULL) == 0 && !l->host.has_addr && l->host.scheme[0] == '\0' &&
	       vip_reference_parse(l->host.name, &l->vip, &err) == 0 && l->vip.name[0] != '\0';
}

static enum status search(const struct options *o, struct lookup *l)
{
	struct cli cli = { .options = o };
	struct api_call call;
	json_t *result;
	enum status status = cli_try(&cli, "vip.address", json_pack("{s:s}", "vip", l->host.name), &call, &result);
	if (call.err.code == ERR_NOT_FOUND || call.err.code == ERR_CONFLICT)
		l->miss = call.err;
	else if (call.err.code != 0)
		status = cli_report(&call.err);
	l->vip.addr = json_get_addr(result, "vip");
	json_decref(result);
	// A command line that 0.2.0 could run keeps its exit code, and so does what may be a mistyped address.
	const bool is_surely_name =
		l->vip.tenant[0] != '\0' || (cli.context.dir[0] != '\0' && !isdigit((unsigned char)l->host.name[0]));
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
	                  l.vip.name);
	cli_prefix_complaints(prefix);
	const enum status status = search(o, &l);
	cli_prefix_complaints("");
	if (status != STATUS_DONE)
		return status;
	if (l.miss.code != 0) {
		error_rename_field(&l.miss, what);
		cli_complain("%s%s", l.miss.text, l.miss.code == ERR_NOT_FOUND ? "; see `anantactl vip list`" : "");
		return STATUS_USAGE;
	}
	char addr[IP_ADDR_TEXT_BYTES];
	const char *service = *text + strlen(l.host.name); // ":53/udp"
	const bool needs_brackets = service[0] != '\0' && !ip_addr_is_v4(&l.vip.addr);
	(void)text_format(buf, VIP_NAME_BYTES, needs_brackets ? "[%s]%s" : "%s%s", ip_addr_format(&l.vip.addr, addr),
	                  service);
	*text = buf;
	return STATUS_DONE;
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
