#include "manager/cli/shell/named_addresses.h"

#include <ctype.h>
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/model/qualified_name.h"
#include "common/model/typed_port.h"
#include "manager/api/base/private_addresses.h"
#include "manager/api/names/vip_find.h"
#include "manager/cli/shell/call.h"

static const char *keep_text(json_t *room, json_t *string)
{
	CHECK(json_array_append_new(room, string) == 0);
	return json_string_value(string);
}

// ---- members ----

static enum status resolve_member(struct cli *cli, const struct parameter *p, const char **text, json_t *room)
{
	struct text_part part;
	struct member_name name;
	struct error err = { 0 };
	char *resolved;
	if (!parameter_may_name_member(p) || !member_name_find(*text, &part, &name))
		return STATUS_DONE;
	const enum status status = cli_connect(cli);
	if (status != STATUS_DONE)
		return status;
	const char *tenant = options_get(cli->options, "--tenant");
	if (private_resolve_text(cli->client, *text, tenant != NULL ? tenant : "", &resolved, &err) != 0)
		return cli_report(&err);
	if (resolved != NULL)
		*text = keep_text(room, json_string_nocheck(resolved));
	memory_free(resolved);
	return STATUS_DONE;
}

// ---- VIPs ----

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

// A VIP's own name may have slashes, so the text is read as TENANT/NAME only if no VIP has it as its name.
static enum status ask_address(struct cli *cli, const struct lookup *l, struct api_call *ret_call, json_t **ret_result)
{
	struct qualified_name typed;
	struct api_call second;
	enum status status = cli_try(cli, "vip.address", json_pack("{s:s}", "vip", l->host.name), ret_call, ret_result);
	if (ret_call->err.code != ERR_NOT_FOUND || l->vip.tenant[0] != '\0' ||
	    !qualified_name_parse(l->host.name, &typed) || typed.tenant[0] == '\0')
		return status;
	json_t *args = json_pack("{s:s++}", "vip", typed.name, "@", typed.tenant);
	status = cli_try(cli, "vip.address", args, &second, ret_result);
	if (second.err.code == 0 || second.err.code == ERR_CONFLICT)
		*ret_call = second;
	return status;
}

static enum status search(const struct options *o, struct lookup *l)
{
	struct cli cli = { .options = o };
	struct api_call call;
	json_t *result;
	enum status status = ask_address(&cli, l, &call, &result);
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
static enum status resolve_vip(struct cli *cli, const struct parameter *p, const char **text, json_t *room)
{
	struct lookup l = { 0 };
	const char *what = p->placeholder != NULL ? p->name : "VIP";
	if (!parameter_may_name_vip(p) || !parse(*text, &l))
		return STATUS_DONE;
	char prefix[ERROR_TEXT_BYTES];
	(void)text_format(prefix, sizeof prefix, "%s: \"%s\" is not an IP address; while looking it up as a name: ", what,
	                  l.vip.name);
	cli_prefix_complaints(prefix);
	const enum status status = search(cli->options, &l);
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
	char buf[VIP_NAME_BYTES];
	(void)text_format(buf, sizeof buf, needs_brackets ? "[%s]%s" : "%s%s", ip_addr_format(&l.vip.addr, addr), service);
	*text = keep_text(room, json_string_nocheck(buf));
	return STATUS_DONE;
}

// ---- both ----

static enum status resolve(struct cli *cli, const struct parameter *p, const char **text, json_t *room)
{
	const enum status status = resolve_member(cli, p, text, room);
	return status != STATUS_DONE ? status : resolve_vip(cli, p, text, room);
}

enum status named_addresses_resolve(struct cli *cli, const char **operands, json_t *room)
{
	enum status status = STATUS_DONE;
	EACH_PARAMETER (p, cli->command->options)
		if (status == STATUS_DONE && options_get(cli->options, p->name) != NULL)
			status = resolve(cli, p, &options_find(cli->options, p->name)->value, room);
	EACH_PARAMETER (p, cli->command->operands)
		if (status == STATUS_DONE && *operands != NULL)
			status = resolve(cli, p, operands++, room);
	return status;
}
