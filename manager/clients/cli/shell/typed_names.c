#include "manager/clients/cli/shell/typed_names.h"

#include <ctype.h>
#include <stdcountof.h>
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/model/typed_addr.h"
#include "common/model/typed_port.h"
#include "common/model/value_text.h"
#include "manager/clients/api/base/private_addresses.h"
#include "manager/clients/api/base/server_names.h"
#include "manager/clients/api/vips/changes/vip_editing.h"
#include "manager/clients/api/names/name_lookup.h"
#include "manager/clients/api/names/vm_lookup.h"
#include "manager/clients/api/vips/vip_move.h"
#include "manager/clients/cli/shell/member_names.h"

struct resolution {
	struct cli *cli;
	struct options *options;
	json_t *room;
	struct name_context context;
	// The value that is being resolved:
	const struct parameter *row;
	const char **text;
	char label[PARAMETER_USAGE_BYTES]; // "--dip", or "DIP" for the operand DIP[:PORT]
};

// The names that were typed for VMs with both families, by the addresses that stand for them.
static json_t *dual_stack_names;

// Takes ownership of a JSON string, and returns its text, which lives as long as r->room.
static const char *keep_text(const struct resolution *r, json_t *string)
{
	CHECK(json_array_append_new(r->room, string) == 0);
	return json_string_value(string);
}

// Reports a failed lookup. An unknown name gives STATUS_USAGE, as any word that is not an address always has.
static enum status report_failure(struct resolution *r, enum name_kind kind, const char *name, struct error *err)
{
	if (err->code == ERR_NOT_FOUND || err->code == ERR_CONFLICT) {
		const bool lacks_vip = err->code == ERR_NOT_FOUND && (kind == NAME_VIP || kind == NAME_DESTINATION);
		error_rename_field(err, r->label);
		cli_prefix_complaints("");
		cli_complain("%s%s", member_names_in(err->text), lacks_vip ? "; see `anantactl vip list`" : "");
		return STATUS_USAGE;
	}
	const enum status status = cli_report(err);
	if (kind == NAME_BACKEND && !ip_addr_is_unspecified(&r->context.peer))
		return status == STATUS_REFUSED ? STATUS_USAGE : status;
	if (strchr(name, '@') != nullptr || (err->code == ERR_DENIED && r->cli->only_reads))
		return status;
	// Without a context, and for a word that may be a mistyped address, scripts expect the exit code of a usage error.
	return r->cli->context.dir[0] != '\0' && !isdigit((unsigned char)name[0]) ? status : STATUS_USAGE;
}

// Accepts the name of a VM that has an address of each family. The command gets the IPv4 address, and its operation the
// name. A command without an operation, or one that goes through an agent, can take only one address.
static bool take_both_families(struct resolution *r, const struct store *state, enum name_kind kind, const char *name,
                               struct named_object *found)
{
	struct ip_addr dips[2];
	const struct vm_scope in = { state, .prefers_running = kind == NAME_CLIENT || kind == NAME_DESTINATION };
	if (r->cli->command->operation == nullptr || options_has(r->options, "--agent-socket") ||
	    !vm_lookup_dual_stack(in, name, dips) || !vm_name_parse(name, &found->name))
		return false;
	found->addr = dips[0];
	if (dual_stack_names == nullptr)
		dual_stack_names = json_object();
	for (size_t i = 0; i < countof(dips); i++)
		json_object_set_new(dual_stack_names, IP_ADDR_TEXT(&dips[i]), json_string(name));
	if (!r->cli->only_reads)
		json_array_append_new(r->context.notes,
		                      json_sprintf("%s: this applies to both addresses of %s, %s and %s", r->label, name,
		                                   IP_ADDR_TEXT(&dips[0]), IP_ADDR_TEXT(&dips[1])));
	return true;
}

void typed_names_restore(json_t *args)
{
	static const char *const keys[] = { "dip", "client", "source", "destination" };
	for (size_t i = 0; i < countof(keys); i++) {
		json_t *name = json_object_get(dual_stack_names, json_get_text(args, keys[i]));
		if (name != nullptr)
			json_object_set(args, keys[i], name);
	}
}

static enum status look_up_name(struct resolution *r, enum name_kind kind, const char *name,
                                struct named_object *ret_found)
{
	char prefix[ERROR_TEXT_BYTES];
	text_format(prefix, sizeof prefix, "%s: \"%s\" %s; while looking it up as a name: ", r->label, name,
	            kind == NAME_GROUP ? "names no tenant, as shop/web does" : "is not an IP address");
	cli_prefix_complaints(kind == NAME_INTERFACE ? "" : prefix);
	enum status status = cli_connect(r->cli);
	struct api_call call = { .client = r->cli->client };
	if (status == STATUS_DONE && name_lookup(&call, kind, name, &r->context, ret_found) != 0) {
		const struct vip_config *vip = r->row->names_service ? vip_move_choose_family(&call) : nullptr;
		if (vip != nullptr)
			ret_found->addr = vip->vip;
		else if (call.err.code != ERR_CONFLICT || !take_both_families(r, &call.state, kind, name, ret_found))
			status = report_failure(r, kind, name, &call.err);
	}
	api_call_clear(&call);
	cli_prefix_complaints("");
	return status;
}

// ---- addresses ----

static enum status resolve_members(struct resolution *r)
{
	struct text_part part;
	struct member_name name;
	struct error err = {};
	char *resolved;
	if (!parameter_may_name_member(r->row) || !member_name_find(*r->text, &part, &name))
		return STATUS_DONE;
	const enum status status = cli_connect(r->cli);
	if (status != STATUS_DONE)
		return status;
	const char *tenant = r->context.tenant != nullptr ? r->context.tenant : "";
	if (private_resolve_text(r->cli->client, *r->text, tenant, &resolved, &err) != 0)
		return cli_report(&err);
	if (resolved != nullptr)
		*r->text = keep_text(r, json_string_nocheck(resolved));
	memory_free(resolved);
	return STATUS_DONE;
}

// Replaces the name in NAME, NAME:PORT or a URL with its address. Any other text stays, and the command reports its
// fault.
static enum status resolve_host(struct resolution *r, enum name_kind kind)
{
	struct typed_host host;
	struct named_object found;
	if (typed_host_parse(*r->text, &host, nullptr) != 0 || !name_lookup_applies(kind, host.name))
		return STATUS_DONE;
	const enum status status = look_up_name(r, kind, host.name, &found);
	if (status != STATUS_DONE)
		return status;
	const char *typed = *r->text;
	*r->text = keep_text(r, name_lookup_replace(typed, &host, &found.addr));
	if (json_object_get(dual_stack_names, IP_ADDR_TEXT(&found.addr)) != nullptr)
		json_object_set_new_nocheck(dual_stack_names, *r->text, json_string_nocheck(typed));
	return STATUS_DONE;
}

// A floating IPv6 prefix is given with its length, and most operations take its first address.
static enum status resolve_vip(struct resolution *r)
{
	struct ip_prefix prefix;
	struct named_object found;
	if (!vip_editing_parse_prefix(*r->text, &prefix))
		return resolve_host(r, NAME_VIP);
	const enum status status = look_up_name(r, NAME_PREFIX, *r->text, &found);
	if (status == STATUS_DONE)
		*r->text = keep_text(r, json_from_addr(&found.addr));
	return status;
}

// How the VIPs' endpoints list an address.
struct port_uses {
	bool has_port; // the given one
	bool is_instance; // an endpoint has the address at that port and at another
	uint16_t other; // 0: none
};

static struct port_uses find_port_uses(const struct store *state, const struct ip_addr *only_vip,
                                       const struct ip_addr *dip, uint16_t port)
{
	struct port_uses uses = {};
	for (uint32_t i = 0; i < state->vips.n; i++) {
		const struct vip_config *vip = store_vip(state, i);
		if (!ip_addr_is_unspecified(only_vip) && !ip_addr_equal(only_vip, &vip->vip))
			continue;
		for (const struct endpoint *e = vip->endpoints; e < vip->endpoints + vip->n_endpoints; e++) {
			const struct endpoint_dip *first = endpoint_lookup_dip(e, dip);
			const struct endpoint_dip *exact = endpoint_lookup_backend(e, dip, port);
			uses.has_port |= exact != nullptr || (first != nullptr && first->port == 0);
			uses.is_instance |= exact != nullptr && endpoint_dip_is_instance(e, exact);
			if (first != nullptr && exact == nullptr)
				uses.other = first->port;
		}
	}
	return uses;
}

// Refuses a change of a whole address that names one of its instances, since the user means only that one.
static enum status check_whole_address(struct resolution *r, const struct ip_addr *dip, uint16_t port)
{
	if (r->cli->command->effect == READS)
		return STATUS_DONE;
	const enum status status = cli_query(r->cli, query_addr(OBJECT_VIP, QUERY_DIP, dip, 0));
	if (status != STATUS_DONE || !find_port_uses(&r->cli->state, &r->context.peer, dip, port).is_instance)
		return status;
	cli_complain("%s: this command applies to all ports of the address, and %s is only one of its backends; omit the "
	             "port, or take that backend out with `vip remove-backend`, which keeps its connections",
	             r->label, member_name_of_addr(dip, port));
	return STATUS_REFUSED;
}

// Refuses to remove DIP:PORT if the address has only other ports, since the user then means something else.
static enum status resolve_backend(struct resolution *r)
{
	struct typed_host host;
	enum status status = resolve_host(r, NAME_BACKEND);
	if (status != STATUS_DONE || command_option(r->cli->command, "--weight") != nullptr)
		return status;
	if (typed_host_parse(*r->text, &host, nullptr) != 0 || !host.has_addr || typed_host_port(&host) == 0)
		return STATUS_DONE;
	status = cli_query(r->cli, query_addr(OBJECT_VIP, QUERY_DIP, &host.addr, 0));
	if (status != STATUS_DONE)
		return status;
	const struct port_uses uses = find_port_uses(&r->cli->state, &r->context.peer, &host.addr, typed_host_port(&host));
	if (uses.has_port || uses.other == 0)
		return STATUS_DONE;
	cli_complain("%s: there is no backend %s; that address is one with port %u", r->label,
	             member_name_of_addr(&host.addr, typed_host_port(&host)), uses.other);
	return STATUS_REFUSED;
}

// Resolves a DIP, and drops its port with a note. A script passes the same DIP:PORT to `vip add-backend`, `dip drain`
// and `vip remove-backend`.
static enum status resolve_whole_dip(struct resolution *r)
{
	struct typed_host host;
	enum status status = resolve_host(r, NAME_BACKEND);
	if (status != STATUS_DONE || typed_host_parse(*r->text, &host, nullptr) != 0)
		return status;
	if (!host.has_addr || typed_host_port(&host) == 0)
		return STATUS_DONE;
	status = check_whole_address(r, &host.addr, typed_host_port(&host));
	if (status != STATUS_DONE)
		return status;
	*r->text = keep_text(r, json_from_addr(&host.addr));
	json_array_append_new(
		r->context.notes,
		json_sprintf("%s: the port is ignored, because this command applies to all ports of %s", r->label, *r->text));
	return STATUS_DONE;
}

// ---- servers ----

// Replaces the address of a mux or host with its name. It skips lists, whose items the operation resolves, and
// --agent-socket, since an agent knows only its own name.
static enum status resolve_server(struct resolution *r)
{
	char name[NAME_BYTES];
	struct error err = {};
	if ((r->row->type != VALUE_MUX && r->row->type != VALUE_HOST) || r->row->is_list)
		return STATUS_DONE;
	if (options_has(r->options, "--agent-socket") || !text_copy(name, sizeof name, *r->text) ||
	    typed_addr_parse(name, &(struct ip_addr){}, nullptr) != 0)
		return STATUS_DONE;
	const enum status status = cli_connect(r->cli);
	if (status != STATUS_DONE)
		return status;
	if (server_names_resolve(r->cli->client, r->row->type == VALUE_MUX ? OBJECT_MUX : OBJECT_HOST, name, &err) != 0)
		return cli_report(&err);
	*r->text = keep_text(r, json_string(name));
	return STATUS_DONE;
}

// ---- groups and networks ----

static enum status resolve_group(struct resolution *r)
{
	struct named_object found;
	if (!name_lookup_applies(NAME_GROUP, *r->text))
		return STATUS_DONE;
	const enum status status = look_up_name(r, NAME_GROUP, *r->text, &found);
	if (status == STATUS_DONE)
		*r->text = keep_text(r, json_sprintf("%s@%s", *r->text, found.name.tenant));
	return status;
}

// Released versions answer an unknown network with a refusal, not a usage error, so this does not use look_up_name.
enum status typed_names_find_network(struct cli *cli, const char *text, struct network_name *ret_name)
{
	struct named_object found;
	enum status status = cli_parse_network(cli, text, ret_name);
	if (status != STATUS_DONE || ret_name->tenant[0] != '\0')
		return status;
	if (options_has(cli->options, "--agent-socket")) {
		cli_complain("--network: an agent cannot look up a network's tenant; add --tenant");
		return STATUS_USAGE;
	}
	status = cli_connect(cli);
	if (status != STATUS_DONE)
		return status;
	struct api_call call = { .client = cli->client };
	if (name_lookup(&call, NAME_NETWORK, ret_name->name, &(struct name_context){}, &found) != 0)
		return cli_report(&call.err);
	memcpy(ret_name->tenant, found.name.tenant, sizeof ret_name->tenant);
	return STATUS_DONE;
}

static enum status resolve_network(struct resolution *r)
{
	struct network_name n;
	const enum status status = typed_names_find_network(r->cli, *r->text, &n);
	if (status == STATUS_DONE)
		*r->text = keep_text(r, json_sprintf("%s@%s", n.name, n.tenant));
	return status;
}

// ---- the VM of `vm start` and `vm stop` ----

// Adds an option that the VM's name implies, and refuses a given one that differs. Does nothing for an empty value.
static enum status imply_option(struct resolution *r, const char *name, const char *value)
{
	struct options *o = r->options;
	const char *given = options_get(o, name);
	if (value[0] == '\0' || (given != nullptr && strcmp(given, value) == 0))
		return STATUS_DONE;
	if (given != nullptr) {
		cli_complain("%s: is \"%.130s\", but the VM's name says \"%s\"", name, given, value);
		return STATUS_USAGE;
	}
	const struct parameter *row = command_option(r->cli->command, name);
	CHECK(row != nullptr && o->n_given < OPTION_NAMES_MAX);
	o->given[o->n_given++] = (struct given_option){ .row = row, .value = keep_text(r, json_string(value)) };
	return STATUS_DONE;
}

// "db1%prod@shop" stands for "db1 --network prod --tenant shop".
static enum status spread_vm_name(struct resolution *r, const struct vm_name *vm)
{
	*r->text = keep_text(r, json_string(vm->name));
	const enum status status = imply_option(r, "--network", vm->network);
	return status != STATUS_DONE ? status : imply_option(r, "--tenant", vm->tenant);
}

static enum status resolve_new_vm(struct resolution *r)
{
	struct vm_name vm;
	return vm_name_parse(*r->text, &vm) ? spread_vm_name(r, &vm) : STATUS_DONE;
}

static enum status resolve_running_vm(struct resolution *r)
{
	struct named_object found;
	const char *dip = options_get(r->options, "--dip");
	if (options_has_any(r->options, "--network", "--agent-socket"))
		return resolve_new_vm(r);
	if (!name_lookup_applies(NAME_INTERFACE, *r->text) || (dip != nullptr && text_is_name(*r->text)))
		return STATUS_DONE;
	if (dip != nullptr && cli_parse_addr("--dip", dip, &r->context.peer) != STATUS_DONE)
		return STATUS_USAGE;
	const enum status status = look_up_name(r, NAME_INTERFACE, *r->text, &found);
	if (status != STATUS_DONE || ip_addr_is_unspecified(&found.addr)) // then the name stands for several addresses
		return status;
	if (dip == nullptr && found.name.network[0] != '\0')
		return spread_vm_name(r, &found.name);
	*r->text = keep_text(r, json_string(found.name.name));
	return dip != nullptr ? STATUS_DONE : imply_option(r, "--dip", IP_ADDR_TEXT(&found.addr));
}

// ---- the passes: each one needs the results of the earlier ones ----

// Refuses a list where one value is expected. No name or address has a comma, but a URL's path may.
static enum status refuse_list(struct resolution *r)
{
	const bool names_one = r->row->type >= VALUE_NAME && r->row->type != VALUE_PLACE && !r->row->is_list;
	if (!names_one || strchr(*r->text, ',') == nullptr || strstr(*r->text, "://") != nullptr)
		return STATUS_DONE;
	cli_complain("%s: takes one value, not the list \"%.80s\"; run the command once for each", r->label,
	             cli_shown(*r->text));
	return STATUS_USAGE;
}

// Remembers the address of a VIP or client, which narrows down the other names of the command.
static enum status note_peer(struct resolution *r)
{
	struct typed_host host;
	struct ip_prefix prefix;
	const bool is_first_client = r->row->type == VALUE_CLIENT && ip_addr_is_unspecified(&r->context.peer);
	if (!parameter_may_name_vip(r->row) && !is_first_client)
		return STATUS_DONE;
	if (vip_editing_parse_prefix(*r->text, &prefix))
		r->context.peer = prefix.addr;
	else if (typed_host_parse(*r->text, &host, nullptr) == 0 && host.has_addr)
		r->context.peer = host.addr;
	return STATUS_DONE;
}

static enum status resolve_vips(struct resolution *r)
{
	if (r->row->type == VALUE_VIP)
		return resolve_vip(r);
	if (r->row->type == VALUE_DESTINATION)
		return resolve_host(r, NAME_DESTINATION);
	return parameter_may_name_vip(r->row) ? resolve_host(r, NAME_VIP) : STATUS_DONE;
}

static enum status resolve_vms(struct resolution *r)
{
	if (r->row->type == VALUE_DIP)
		return resolve_whole_dip(r);
	if (r->row->type == VALUE_BACKEND)
		return resolve_backend(r);
	if (r->row->type == VALUE_CLIENT)
		return resolve_host(r, NAME_CLIENT);
	if (r->row->type == VALUE_NEW_VM)
		return resolve_new_vm(r);
	return r->row->type == VALUE_RUNNING_VM ? resolve_running_vm(r) : STATUS_DONE;
}

static enum status resolve_groups_and_networks(struct resolution *r)
{
	if (r->row->type == VALUE_GROUP)
		return resolve_group(r);
	return r->row->type == VALUE_NETWORK ? resolve_network(r) : STATUS_DONE;
}

typedef enum status pass_fn(struct resolution *r);

static enum status visit_value(struct resolution *r, pass_fn *pass, const struct parameter *p, const char **text)
{
	r->row = p;
	r->text = text;
	text_format(r->label, sizeof r->label, "%.*s", (int)strcspn(p->name, "[:"), p->name);
	return pass(r);
}

enum status typed_names_resolve(struct cli *cli, struct options *o, const char **operands, json_t *room)
{
	static pass_fn *const passes[] = { refuse_list,  resolve_server, resolve_members, note_peer,
		                               resolve_vips, note_peer,      resolve_vms,     resolve_groups_and_networks };
	struct resolution r = { cli, o, room, .context = { .tenant = options_get(o, "--tenant"), .notes = json_array() } };
	enum status status = STATUS_DONE;
	for (size_t i = 0; i < countof(passes); i++) {
		const char **operand = operands;
		EACH_PARAMETER (p, cli->command->options)
			if (status == STATUS_DONE && options_get(o, p->name) != nullptr)
				status = visit_value(&r, passes[i], p, &options_find(o, p->name)->value);
		EACH_PARAMETER (p, cli->command->operands)
			if (status == STATUS_DONE && *operand != nullptr)
				status = visit_value(&r, passes[i], p, operand++);
	}
	for (size_t i = 0; i < json_array_size(r.context.notes); i++)
		cli_complain("warning: %s", member_names_in(json_string_value(json_array_get(r.context.notes, i))));
	json_decref(r.context.notes);
	return status;
}
