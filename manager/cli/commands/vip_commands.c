// anantactl vip ...
#include <string.h>
#include <time.h>

#include "common/base/memory.h"
#include "manager/cli/commands/apply_commands.h"
#include "manager/cli/commands/schema_raise.h"
#include "manager/cli/commands/version_commands.h"
#include "manager/cli/commands/vip_away.h"
#include "manager/cli/commands/vip_commands.h"
#include "manager/documents/named_vips.h"
#include "manager/api/plan/plan.h"
#include "manager/api/plan/unannounced.h"
#include "manager/documents/vip_json.h"
#include "manager/cli/vips/vip_reading.h"

// What `vip plan` would warn of. `is_made`: the managers have just created it. When only the state
// cannot be read, the managers decide without it.
static int find_warnings(struct cli *cli, struct vip_config vip, uint32_t schema, bool is_made, json_t **ret_warnings,
                         struct error *err)
{
	struct change put = { .key = object_key_of(OBJECT_VIP, &vip), .vip = &vip };
	struct store state;
	vip.pool[0] = '\0'; // the context has no pools
	const int code = client_get_vip_context(cli->client, &vip, &state, err);
	if (code != 0)
		return code == ERR_UNAVAILABLE && !is_made ? code : 0;
	schema_ask_for_nodes(cli, &state);
	if (!is_made || store_apply(&state, &(struct change){ .key = put.key, .is_delete = true }) == 0)
		*ret_warnings = plan_warnings(&state, &(struct change_list){ 1, 1, &put }, schema, (uint64_t)time(NULL) * 1000);
	unannounced_warn(cli->client, &state, &(struct change_list){ 1, 1, &put }, *ret_warnings);
	store_fini(&state);
	return 0;
}

// Gives the key of a put the address that its name has, and finds its warnings. A new name has neither before the command.
static int review(struct cli *cli, struct change *put, uint32_t schema, bool is_made, json_t **ret_warnings,
                  struct error *err)
{
	struct vip_config placed = *put->vip;
	const int code = named_vips_find(cli->client, put->vip, &placed.vip, err);
	put->key.addr = placed.vip;
	if (code == 0 && is_made && vip_is_unplaced(&placed))
		return error_set(err, ERR_NOT_FOUND, "somebody has deleted \"%s\" again", placed.name);
	if (code != 0 || vip_is_unplaced(&placed) || *ret_warnings != NULL)
		return code;
	return find_warnings(cli, placed, schema, is_made, ret_warnings, err);
}

static enum status send_vip(struct cli *cli, struct change *change, const struct command_terms *terms,
                            struct submission *s, json_t **ret_warnings)
{
	const enum status status = cli_connect(cli);
	if (status != STATUS_DONE)
		return status;
	if ((!change->is_delete && review(cli, change, terms->schema, false, ret_warnings, &s->err) != 0) ||
	    client_submit(cli->client, &(struct change_list){ 1, 1, change }, terms, &s->version, &s->is_unchanged,
	                  &s->err) != 0)
		return cli_report(&s->err);
	if (change_is_unplaced(change) && review(cli, change, 0, true, ret_warnings, &s->err) != 0)
		return report_unknown_address(&s->err);
	return STATUS_DONE;
}

enum status vip_submit(struct cli *cli, struct change *change, const uint64_t *based_on,
                       struct submitted_vip *ret_submitted)
{
	struct ip_addr vip = change->key.addr;
	struct vip_expect expect = { .vip = vip };
	struct command_terms terms = { .expects = { .capacity = 1, .items = &expect } };
	struct submission s = { 0 };
	bool is_given;
	struct schema_step step = { 0 };
	enum status status = read_if_version(cli, &expect.version, &is_given);
	if (status == STATUS_DONE)
		status = schema_step_for(cli, &(struct change_list){ .n = 1, .capacity = 1, .items = change }, &step);
	if (status != STATUS_DONE) {
		change_fini(change);
		return status;
	}
	if (!is_given && based_on != NULL)
		expect.version = *based_on;
	terms.expects.n = is_given || based_on != NULL;
	terms.schema = step.to;
	json_t *warnings = NULL;
	terms.takes_over = options_has(cli->options, OPTION_TAKE_OVER);
	status = send_vip(cli, change, &terms, &s, &warnings);
	vip = change->key.addr;
	change_fini(change);
	if (status != STATUS_DONE) {
		json_decref(warnings);
		return status;
	}
	schema_step_report(&step);
	*ret_submitted = (struct submitted_vip){ vip, s.version, s.is_unchanged, warnings };
	return STATUS_DONE;
}

static enum status submit_vip(struct cli *cli, struct change *change, const char *what, const uint64_t *based_on)
{
	struct submitted_vip s;
	const enum status status = vip_submit(cli, change, based_on, &s);
	if (status != STATUS_DONE)
		return status;
	return report_vip_with(cli, &s.vip, s.is_unchanged ? "unchanged" : what, s.version, s.warnings);
}

// It takes whatever `vip plan` does.
static enum status apply_vip(struct cli *cli, const char *operand)
{
	struct config_set set;
	if (options_has(cli->options, OPTION_DRY_RUN))
		return plan_vip(cli, operand);
	const enum status status = read_documents(cli, &set);
	if (status != STATUS_DONE)
		return status;
	const bool is_one = set.n_vips == 1 && !set.vips[0].lacks_address && !set.has_groups && !set.has_settings;
	if (!is_one && !options_has(cli->options, OPTION_IF_VERSION))
		return apply_set(cli, &set);
	struct vip_config *vip = is_one ? set.vips[--set.n_vips].config : NULL;
	config_set_fini(&set);
	if (vip == NULL) {
		cli_complain("vip apply: --if-version is the version of one VIP; `anantactl apply` takes that of the cluster");
		return STATUS_USAGE;
	}
	struct change put = { .key = object_key_of_addr(OBJECT_VIP, &vip->vip), .vip = vip };
	return submit_vip(cli, &put, "applied", NULL);
}

static enum status delete_vip(struct cli *cli, const char *operand)
{
	struct change delete = { .key.kind = OBJECT_VIP, .is_delete = true };
	enum status status = cli_parse_addr("VIP", operand, &delete.key.addr);
	return status != STATUS_DONE ? status : submit_vip(cli, &delete, "deleted", NULL);
}

static bool is_prefix(const char *text, struct ip_prefix *ret_prefix)
{
	return ip_prefix_parse(text, ret_prefix, NULL) == 0 && !ip_addr_is_v4(&ret_prefix->addr) && ret_prefix->bits < 128;
}

// The VIP as it is, in ret_put, and the version that the change is bound to; .vip is NULL when there is none.
static enum status get_to_change(struct cli *cli, const char *operand, struct change *ret_put, uint64_t *ret_version)
{
	struct ip_prefix prefix;
	struct error err = { 0 };
	struct vip_version_list list = { 0 };
	*ret_put = (struct change){ .key.kind = OBJECT_VIP };
	*ret_version = 0;
	enum status status = STATUS_DONE;
	if (is_prefix(operand, &prefix))
		ret_put->key.addr = prefix.addr;
	else
		status = cli_parse_addr("VIP", operand, &ret_put->key.addr);
	if (status == STATUS_DONE)
		status = cli_connect(cli);
	if (status != STATUS_DONE)
		return status;
	const int code = get_present_vip(cli, &ret_put->key.addr, &list, &err);
	if (code != 0)
		return code == ERR_NOT_FOUND ? STATUS_DONE : cli_report(&err);
	*ret_version = list.items[0].version;
	ret_put->vip = list.items[0].config;
	list.items[0].config = NULL;
	vip_version_list_fini(&list);
	return STATUS_DONE;
}

// A VIP that has a VM already keeps all else. Another one loses its endpoints and its SNAT.
static struct vip_config *make_given(const struct cli *cli, const struct vip_config *old, const char *vip,
                                     const char *dip, struct error *err)
{
	struct ip_prefix prefix;
	struct vip_config *config = NULL;
	json_t *document = old != NULL ? vip_json_make(old) : json_object();
	if (json_object_get(document, "vm") == NULL) {
		json_object_del(document, "endpoints");
		json_object_del(document, "snat");
		json_object_del(document, "when_no_endpoint");
		json_object_set_new(document, "vm", json_object());
	}
	json_t *vm = json_object_get(document, "vm");
	if (is_prefix(vip, &prefix))
		json_object_del(vm, "prefix_length");
	json_object_set_new(document, "vip", json_string(vip));
	json_object_set_new(vm, "dip", json_string(dip));
	if (options_has(cli->options, OPTION_TENANT))
		json_object_set_new(document, "tenant", json_string(options_get(cli->options, OPTION_TENANT)));
	json_object_set_new(vm, "as_is", json_boolean(options_has(cli->options, OPTION_AS_IS)));
	json_object_set_new(vm, "direct", json_boolean(options_has(cli->options, OPTION_DIRECT)));
	const int code = vip_json_read(document, "", &config, err);
	json_decref(document);
	return code == 0 ? config : NULL;
}

static enum status give_vip(struct cli *cli, const char *operand)
{
	struct change put;
	struct ip_addr dip;
	struct error err = { 0 };
	uint64_t version;
	enum status status = cli_parse_addr("DIP", cli->options->operands[3], &dip);
	if (status == STATUS_DONE)
		status = get_to_change(cli, operand, &put, &version);
	if (status != STATUS_DONE)
		return status;
	if (put.vip == NULL && !options_has(cli->options, OPTION_TENANT)) {
		cli_complain("vip give: %s is not configured yet; say whose it is with --tenant", operand);
		return STATUS_USAGE;
	}
	struct vip_config *old = put.vip;
	put.vip = make_given(cli, old, operand, cli->options->operands[3], &err);
	vip_config_destroy(old);
	if (put.vip != NULL)
		return submit_vip(cli, &put, "given", &version);
	cli_complain("%s", err.text);
	return STATUS_USAGE;
}

// A VIP without any use cannot be, so it is deleted then.
static enum status take_vip(struct cli *cli, const char *operand)
{
	struct change put;
	uint64_t version;
	const enum status status = get_to_change(cli, operand, &put, &version);
	if (status != STATUS_DONE)
		return status;
	if (put.vip == NULL || !vip_config_has_vm(put.vip)) {
		cli_complain("vip take: %s is given to no VM", operand);
		change_fini(&put);
		return STATUS_REFUSED;
	}
	memory_free(put.vip->vm.access);
	put.vip->vm = (struct vip_vm){ 0 };
	if (put.vip->n_endpoints > 0)
		return submit_vip(cli, &put, "taken", &version);
	struct change delete = { .key = put.key, .is_delete = true };
	change_fini(&put);
	return submit_vip(cli, &delete, "deleted", &version);
}

const struct command vip_commands[] = {
	{ "vip", "check", "FILE...", 0, OPTION_FILE, "validate documents, or directories of them, without a cluster",
	  "vip check vips/", check_documents },
	{ "vip", "plan", NULL, OPTION_FILE, OPTION_TAKE_OVER,
	  "preview `vip apply`, and exit with 4 if it would change anything", "vip plan -f shop.json", plan_vip },
	{ "vip", "apply", NULL, OPTION_FILE, OPTION_TAKE_OVER | OPTION_IF_VERSION | OPTION_WAIT | OPTION_DRY_RUN,
	  "create or replace a VIP from a JSON or YAML document", "vip apply -f shop.json --wait", apply_vip },
	{ "vip", "give", "VIP DIP", 0, OPTION_AS_IS | OPTION_DIRECT | OPTION_TENANT | OPTION_IF_VERSION | OPTION_WAIT,
	  "assign a whole VIP to one VM (a floating IP), replacing its endpoints and SNAT",
	  "vip give 203.0.113.50 10.1.1.11 --tenant shop", give_vip },
	{ "vip", "take", "VIP", 0, OPTION_IF_VERSION | OPTION_WAIT,
	  "take a whole VIP from its VM, and delete it unless it has endpoints", "vip take 203.0.113.50", take_vip },
	{ "vip", "list", NULL, 0, OPTION_OWNER | OPTION_SELECTOR | OPTION_VERBOSE,
	  "list the VIPs. With -o json, --verbose marks those that have had no packet", "vip list", list_vips },
	{ "vip", "show", "VIP", 0, OPTION_VERSION | OPTION_VERBOSE,
	  "show a VIP and its traffic. With -o json, print a document for `vip apply`; --verbose adds the traffic",
	  "vip show 203.0.113.10 -o json", show_vip },
	{ "vip", "history", "VIP", 0, 0, "list the stored versions of a VIP, newest first", "vip history 203.0.113.10",
	  show_vip_history },
	{ "vip", "rollback", "VIP", OPTION_TO, OPTION_IF_VERSION | OPTION_WAIT,
	  "restore an earlier version of a VIP, as a new version", "vip rollback 203.0.113.10 --to 7", roll_vip_back },
	{ "vip", "blackhole", "VIP", 0, OPTION_WAIT, "withdraw a VIP from all muxes, until it is restored",
	  "vip blackhole 203.0.113.10", blackhole_vip },
	{ "vip", "divert", "VIP", 0, OPTION_WAIT,
	  "announce a VIP with the BGP community for scrubbing, until it is restored", "vip divert 203.0.113.10",
	  divert_vip },
	{ "vip", "restore", "VIP", 0, OPTION_WAIT, "end a manual or automatic black hole or diversion",
	  "vip restore 203.0.113.10", restore_vip },
	{ "vip", "policy", "VIP", OPTION_ON_OVERLOAD, OPTION_WAIT,
	  "set the managers' response when a VIP keeps muxes overloaded", "vip policy 203.0.113.10 --on-overload blackhole",
	  set_vip_policy },
	{ "vip", "delete", "VIP", 0, OPTION_IF_VERSION | OPTION_WAIT, "delete a VIP", "vip delete 203.0.113.10",
	  delete_vip },
	{ 0 },
};
