// anantactl vip ...
#include <string.h>
#include <time.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "manager/cli/commands/apply_commands.h"
#include "manager/cli/commands/schema_raise.h"
#include "manager/cli/commands/version_commands.h"
#include "manager/cli/commands/vip_away.h"
#include "manager/cli/commands/vip_commands.h"
#include "manager/api/facts/vip_status.h"
#include "manager/documents/named_vips.h"
#include "manager/api/plan/plan.h"
#include "manager/api/plan/unannounced.h"
#include "manager/documents/vip_json.h"
#include "manager/cli/shell/command.h"
#include "manager/cli/shell/table.h"
#include "common/io/utc.h"
#include "manager/api/facts/dip_health.h"
#include "manager/client/traffic_fetch.h"
#include "manager/api/facts/segment_view.h"
#include "manager/api/facts/vip_arrivals.h"
#include "manager/api/facts/vip_health.h"
#include "manager/api/facts/vip_traffic.h"
#include "manager/api/facts/vm_address.h"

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

static const char *format_health(const struct vip_health *h, const struct traffic_finding *failing,
                                 char buf[VIP_HEALTH_TEXT_BYTES])
{
	if (failing == NULL || h->n_down > 0 || h->away != NULL)
		return vip_health_format(h, buf);
	(void)text_format(buf, VIP_HEALTH_TEXT_BYTES, "clients fail (%s)", traffic_finding_name(failing));
	return buf;
}

static json_t *make_health(const struct cli *cli, const struct store *troubled, const struct vip_config *vip)
{
	char text[VIP_HEALTH_TEXT_BYTES];
	const struct vip_health h = vip_health_among(troubled, vip);
	const struct traffic_finding *failing = traffic_findings_lookup(&cli->failing, &vip->vip);
	return json_pack("{s:o, s:i, s:i, s:i, s:s*, s:s*, s:o*}", "text",
	                 h.n_endpoints > 0 ? json_string(format_health(&h, failing, text)) : json_null(), "dips",
	                 (int)h.n_dips, "dips_fit", (int)h.n_fit, "endpoints_down", (int)h.n_down, "away", h.away,
	                 "failing", failing != NULL ? traffic_finding_name(failing) : NULL, "withdrawn",
	                 h.is_withdrawn ? json_true() : NULL);
}

// Each is what `vip apply` accepts; it ignores "status".
static void print_vips_json(struct cli *cli, const struct store *troubled)
{
	const bool is_verbose = options_has(cli->options, OPTION_VERBOSE);
	struct unused_vips unused = is_verbose ? unused_vips_fetch(cli, troubled) : (struct unused_vips){ 0 };
	const struct store *state = &cli->state;
	for (uint32_t i = 0; i < state->vips.n; i++) {
		const struct vip_config *vip = store_vip(state, i);
		json_t *document = vip_json_make(vip);
		json_t *health = make_health(cli, troubled, vip);
		if (is_verbose)
			json_object_set_new(health, "no_packets", json_boolean(unused_vips_has(&unused, &vip->vip)));
		json_object_set_new(document, "status", json_pack("{s:o}", "health", health));
		cli_print_item(document, i, 0);
	}
	unused_vips_fini(&unused);
	cli_end_items(state->vips.n, 0);
	putchar('\n');
}

// "tcp/80,udp/53", cut with "..." where it would be long.
static void format_endpoints(const struct vip_config *vip, char *buf, size_t size)
{
	char ports[ENDPOINT_PORTS_BYTES];
	(void)text_copy(buf, size, vip_config_has_vm(vip) ? "vm" : "");
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		size_t used = strlen(buf);
		if (used + sizeof ",tcp/65535,..." + (vip->endpoints[i].last_port != 0 ? sizeof "65535" : 0) > size) {
			(void)text_format(buf + used, size - used, ",...");
			return;
		}
		(void)text_format(buf + used, size - used, "%s%s/%s", used == 0 ? "" : ",",
		                  protocol_name(vip->endpoints[i].protocol), endpoint_ports_format(&vip->endpoints[i], ports));
	}
}

static uint32_t count_dips(const struct vip_config *vip)
{
	uint32_t n = vip_config_has_vm(vip);
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		n += vip->endpoints[i].n_dips;
	return n;
}

static void print_vips_text(struct cli *cli, const struct store *troubled)
{
	const struct store *state = &cli->state;
	struct unused_vips unused = unused_vips_fetch(cli, troubled);
	bool has_names = false;
	for (uint32_t i = 0; i < state->vips.n; i++)
		has_names |= store_vip(state, i)->name[0] != '\0';
	struct table *t = table_create(has_names ? "VIP TENANT NAME ENDPOINTS <DIPS <SNAT HEALTH"
	                                         : "VIP TENANT ENDPOINTS <DIPS <SNAT HEALTH");
	for (uint32_t i = 0; i < state->vips.n; i++) {
		const struct vip_config *vip = store_vip(state, i);
		char text[IP_ADDR_TEXT_BYTES];
		char endpoints[64];
		char health[VIP_HEALTH_TEXT_BYTES];
		const struct vip_health h = vip_health_among(troubled, vip);
		format_endpoints(vip, endpoints, sizeof endpoints);
		table_add(t, ip_addr_format(&vip->vip, text));
		table_add(t, vip->tenant);
		if (has_names)
			table_add(t, vip->name);
		table_add(t, endpoints);
		table_add_u64(t, count_dips(vip));
		table_add_u64(t, vip->n_snat_dips);
		const size_t n = strlen(format_health(&h, traffic_findings_lookup(&cli->failing, &vip->vip), health));
		if (unused_vips_has(&unused, &vip->vip))
			(void)text_copy(health + n, sizeof health - n, ", no packets yet");
		table_add(t, health);
	}
	unused_vips_fini(&unused);
	table_print(t, stdout);
	table_destroy(t);
}

// Into cli->state.
static enum status get_listed(struct cli *cli)
{
	struct config_scope scope;
	enum status status = read_scope(cli, &scope);
	if (status == STATUS_DONE)
		status = cli_query(cli, scope.owner != NULL ? query_name(OBJECT_VIP, QUERY_OWNER, scope.owner, 0)
		                                            : query_all(OBJECT_VIP, 0));
	for (uint32_t i = cli->state.vips.n; status == STATUS_DONE && i-- > 0;) {
		const struct vip_config *vip = store_vip(&cli->state, i);
		if (!config_scope_has(&scope, vip))
			CHECK(store_apply(&cli->state,
			                  &(struct change){ .key = object_key_of(OBJECT_VIP, vip), .is_delete = true }) == 0);
	}
	return status;
}

static enum status list_vips(struct cli *cli, const char *operand)
{
	struct error err = { 0 };
	enum status status = get_listed(cli);
	const struct store *troubled;
	if (status == STATUS_DONE)
		status = cli_get_troubled(cli, &troubled);
	if (status != STATUS_DONE)
		return status;
	if (traffic_fetch_findings(cli->client, NULL, &cli->failing, &err) != 0)
		return cli_report(&err);
	if (cli->options->is_json)
		print_vips_json(cli, troubled);
	else
		print_vips_text(cli, troubled);
	return STATUS_DONE;
}

static void add_dip_cells(struct table *t, const struct store *state, const struct ip_addr *dip)
{
	const struct dip_info *info = store_lookup_dip(state, dip);
	table_add(t, info != NULL ? info->host : "");
	table_add(t, info != NULL ? info->vm : "");
}

static void add_drain_cell(struct table *t, const struct store *state, const struct ip_addr *vip,
                           const struct ip_addr *dip)
{
	char text[UTC_TEXT_BYTES];
	const struct store_mark *drain = store_lookup_drain(state, dip, vip);
	table_add(t, drain != NULL ? utc_format(drain->info.since_ms, text) : "");
}

static void add_health_cell(struct table *t, const struct store *state, const struct ip_addr *vip,
                            const struct endpoint *e, const struct ip_addr *dip)
{
	char text[DIP_HEALTH_TEXT_BYTES];
	struct dip_health health = dip_health_of_endpoint(state, vip, e, dip);
	table_add(t, dip_health_format(&health, false, text));
}

// "2", and during a slow start "2*40%".
static void add_weight_cell(struct table *t, const struct store *state, const struct ip_addr *vip,
                            const struct endpoint *e, const struct endpoint_dip *d)
{
	char text[16];
	const uint32_t percent = dip_health_start_percent(state, vip, e, &d->dip);
	(void)text_format(text, sizeof text, percent < 100 ? "%u*%u%%" : "%u", d->weight, percent);
	table_add(t, text);
}

static void print_endpoints(const struct store *state, const struct vip_config *vip)
{
	char text[IP_ADDR_TEXT_BYTES];
	struct table *t = table_create("ENDPOINT PROTOCOL <PORT DIP <DIP-PORT <WEIGHT HOST VM DRAINED HEALTH");
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const struct endpoint *e = &vip->endpoints[i];
		for (uint32_t k = 0; k < e->n_dips; k++) {
			table_add(t, e->name);
			table_add(t, protocol_name(e->protocol));
			table_add(t, endpoint_ports_format(e, text));
			table_add(t, ip_addr_format(&e->dips[k].dip, text));
			if (e->last_port != 0)
				table_add(t, endpoint_ports_format(e, text));
			else
				table_add_u64(t, e->dips[k].port);
			add_weight_cell(t, state, &vip->vip, e, &e->dips[k]);
			add_dip_cells(t, state, &e->dips[k].dip);
			add_drain_cell(t, state, &vip->vip, &e->dips[k].dip);
			add_health_cell(t, state, &vip->vip, e, &e->dips[k].dip);
		}
	}
	table_print(t, stdout);
	table_destroy(t);
}

static void print_snat(const struct store *state, const struct vip_config *vip)
{
	char text[IP_ADDR_TEXT_BYTES];
	const struct snat_policy *p = &vip->snat;
	if (p->as_is)
		printf("as_is    snat translates only the connections that its DIPs open from the VIP\n");
	printf("snat     range_size %u, first_port %u, prealloc_ports %u, max_ports_per_dip %u, idle_s %u\n\n",
	       p->range_size, p->first_port, vip_config_prealloc_ports(vip), p->max_ports_per_dip, p->idle_s);
	struct table *t = table_create("SNAT-DIP HOST VM");
	for (uint32_t i = 0; i < vip->n_snat_dips; i++) {
		table_add(t, ip_addr_format(&vip->snat_dips[i], text));
		add_dip_cells(t, state, &vip->snat_dips[i]);
	}
	table_print(t, stdout);
	table_destroy(t);
}

static void print_naming(const struct vip_config *vip)
{
	const char *const lines[][2] = { { "name", vip->name }, { "pool", vip->pool }, { "owner", vip->owner } };
	for (size_t i = 0; i < sizeof lines / sizeof *lines; i++)
		if (lines[i][1][0] != '\0')
			printf("%-8s %s\n", lines[i][0], lines[i][1]);
	for (uint32_t i = 0; i < vip->n_labels; i++)
		printf("label    %s=%s\n", vip->labels[i].key, vip->labels[i].value);
}

// `muxes` is empty unless they were asked who holds a segment VIP.
static void print_vip_text(const struct store *state, const struct vip_config *vip, const struct node_list *muxes)
{
	char text[SEGMENT_VIEW_TEXT_BYTES];
	printf("vip      %s\ntenant   %s\ndrain_s  %u\n", ip_addr_format(&vip->vip, text), vip->tenant, vip->drain_s);
	print_naming(vip);
	if (vip->when_all_down == ALL_DOWN_REFUSE)
		puts("down     new connections are refused when all DIPs of an endpoint are unhealthy");
	if (vip->when_all_down == ALL_DOWN_WITHDRAW)
		puts("down     muxes withdraw the VIP when the DIPs of all endpoints are down");
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		if (vip->endpoints[i].as_is)
			printf("as_is    endpoint %s delivers with the VIP as the destination\n", vip->endpoints[i].name);
	if (muxes->n > 0)
		printf("announce segment: %s\n", segment_view_format(muxes, &vip->vip, text));
	else if (vip->announce != ANNOUNCE_DEFAULT)
		printf("announce %s\n", vip->announce == ANNOUNCE_BGP ? "bgp" : "segment");
	vip_away_print(state, &vip->vip);
	if (vip->avoids_fastpath)
		puts("fastpath off");
	if (vip_config_has_vm(vip))
		vm_address_print(state, vip);
	if (vip->n_endpoints > 0) {
		putchar('\n');
		print_endpoints(state, vip);
		vip_status_print_probes(vip);
		vip_status_print_down(state, vip);
		vip_status_print_generations(state, vip);
	}
	if (vip->n_snat_dips > 0) {
		putchar('\n');
		print_snat(state, vip);
	}
}

// What `vip apply` accepts; it ignores "status".
static void print_vip_json(const struct store *state, const struct vip_config *vip, const struct node_list *muxes,
                           json_t *traffic)
{
	json_t *document = vip_json_make(vip);
	json_t *status = vip_status_make(state, vip);
	if (vip_config_has_vm(vip)) {
		status = status != NULL ? status : json_object();
		json_object_set_new(status, "vm", vm_address_make_status(state, vip));
	}
	if (muxes->n > 0) {
		status = status != NULL ? status : json_object();
		json_object_set_new(status, "held_by", segment_view_holders(muxes));
	}
	if (traffic != NULL) {
		status = status != NULL ? status : json_object();
		json_object_set(status, "traffic", traffic);
	}
	if (status != NULL)
		json_object_set_new(document, "status", status);
	cli_print_json(document);
}

// As it was: without what the state says of it now.
static enum status show_version(struct cli *cli, const struct ip_addr *addr)
{
	struct vip_config *vip;
	struct store nothing;
	enum status status = get_vip_version(cli, addr, &vip);
	if (status != STATUS_DONE)
		return status;
	store_init(&nothing);
	if (cli->options->is_json)
		cli_print_json(vip_json_make(vip));
	else
		print_vip_text(&nothing, vip, &(struct node_list){ 0 });
	vip_config_destroy(vip);
	return STATUS_DONE;
}

static enum status show_vip(struct cli *cli, const char *operand)
{
	struct ip_addr addr;
	const struct store *state = &cli->state;
	enum status status = cli_parse_addr("VIP", operand, &addr);
	if (status == STATUS_DONE && options_has(cli->options, OPTION_VERSION))
		return show_version(cli, &addr);
	if (status == STATUS_DONE)
		status = cli_query(cli, query_addr(OBJECT_VIP, QUERY_KEY, &addr, WITH_HISTORY | WITH_DIPS));
	if (status != STATUS_DONE)
		return status;
	const struct vip_config *vip = store_lookup_vip(state, &addr);
	if (vip == NULL) {
		cli_complain("vip: %s is not configured; `anantactl vip list` shows those that are", operand);
		return STATUS_REFUSED;
	}
	struct node_list muxes = { 0 };
	struct error err = { 0 };
	if (store_is_on_segment(state, vip) && vip_arrivals_ask(cli->client, &addr, &muxes, &err) != 0)
		return cli_report(&err);
	// Scripts compare the JSON, so it has counters only on request.
	json_t *traffic = NULL;
	if (!cli->options->is_json || options_has(cli->options, OPTION_VERBOSE))
		status = vip_traffic_get(cli, vip, &traffic);
	if (cli->options->is_json) {
		if (traffic != NULL)
			vip_arrivals_put(cli, &addr, traffic);
		print_vip_json(state, vip, &muxes, traffic);
	} else {
		print_vip_text(state, vip, &muxes);
		vip_traffic_print(traffic);
		vip_arrivals_print(cli, &addr);
	}
	node_list_fini(&muxes);
	json_decref(traffic);
	return status;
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
