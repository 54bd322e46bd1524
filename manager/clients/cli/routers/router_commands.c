// anantactl router config: prints a router's configuration. It asks no manager, since nodes may need the routers to
// reach one.
#include <stdlib.h>
#include <unistd.h>

#include "common/io/os/scoped.h"
#include "common/model/typed_addr.h"
#include "manager/clients/cli/routers/bird_text.h"
#include "manager/clients/cli/routers/frr_text.h"
#include "manager/clients/cli/routers/password_options.h"
#include "manager/clients/cli/shell/command.h"
#include "manager/clients/cli/shell/context.h"

#define ISSUER_DIR CONTEXT_MACHINE_DIR "/issuer"

static int read_number(const struct options *o, const char *name, uint32_t least, uint32_t most, uint32_t *value,
                       struct error *err)
{
	uint64_t number = *value;
	const int rc = options_get_number(o, name, least, most, &number, err);
	*value = (uint32_t)number;
	return rc;
}

static int read_numbers(const struct options *o, struct router *r, struct error *err)
{
	TRY(read_number(o, "--as", 1, UINT32_MAX, &r->as, err));
	TRY(read_number(o, "--mux-as", 1, UINT32_MAX, &r->mux_as, err));
	TRY(read_number(o, "--bfd-ms", 0, 60000, &r->bfd_ms, err));
	TRY(read_number(o, "--bfd-multiplier", 2, UINT8_MAX, &r->bfd_multiplier, err));
	return read_number(o, "--hold-s", 3, UINT16_MAX, &r->hold_s, err);
}

static int read_lists(const struct options *o, struct router *r, struct error *err)
{
	static const char *const groups[ROUTER_GROUPS] = { "--nodes", "--upstream", "--downstream" };
	static const char *const lists[ROUTER_LISTS] = { "--network-prefixes", "--vip-prefixes", "--node-prefixes",
		                                             "--vm-prefixes", "--subnets" };
	for (enum router_group group = 0; group < ROUTER_GROUPS; group++) {
		const char *text = options_get(o, groups[group]);
		if (text != nullptr && router_add_peers(r, group, text, err) != 0)
			return error_prefix(err, "%s: ", groups[group]);
	}
	for (enum router_list list = 0; list < ROUTER_LISTS; list++) {
		const char *text = options_get(o, lists[list]);
		if (text != nullptr && router_add_prefixes(r, list, text, err) != 0)
			return error_prefix(err, "%s: ", lists[list]);
	}
	if (options_has(o, "--outside") && router_add_outside(r, options_get(o, "--outside"), err) != 0)
		return error_prefix(err, "--outside: ");
	return 0;
}

static int read_router(const struct options *o, const char *software, struct router *r, struct error *err)
{
	if (strcmp(software, "frr") == 0)
		r->software = ROUTER_FRR;
	else if (strcmp(software, "bird") == 0)
		r->software = ROUTER_BIRD;
	else
		return error_set(err, ERR_INVALID, "the software must be frr or bird, not \"%s\"", cli_shown(software));
	if (typed_addr_parse(options_get(o, "--router-id"), &r->id, err) != 0)
		return error_prefix(err, "--router-id: ");
	TRY(read_numbers(o, r, err));
	TRY(read_lists(o, r, err));
	if (options_has(o, "--weights") && options_has(o, "--no-weights"))
		return error_set(err, ERR_INVALID, "give either --weights or --no-weights");
	r->has_weights = options_has(o, "--weights") || (router_can_weight(r) && !options_has(o, "--no-weights"));
	TRY(password_options_read(o, r->password, err));
	if (r->password[0] == '\0' && !options_has(o, "--no-password") && access(ISSUER_DIR, X_OK) == 0)
		TRY(bgp_password_read(ISSUER_DIR, r->password, err));
	return router_check(r, err);
}

// Returns the router's configuration, which the caller frees, or NULL if out of memory.
static char *router_text(const struct router *r)
{
	char *text = nullptr;
	size_t length = 0;
	FILE *out = open_memstream(&text, &length);
	if (out == nullptr)
		return nullptr;
	if (r->software == ROUTER_FRR)
		router_write_frr(r, out);
	else
		router_write_bird(r, out);
	if (fclose(out) == 0)
		return text;
	free(text);
	return nullptr;
}

static enum status print_router_config(struct cli *cli, const char *software)
{
	struct error err = {};
	struct router r = { .bfd_ms = 100, .bfd_multiplier = 3, .hold_s = 9 };
	if (read_router(cli->options, software, &r, &err) != 0) {
		cli_complain("router config: %s", err.text);
		return STATUS_USAGE;
	}
	SCOPED_PTR(free) char *text = router_text(&r);
	if (text == nullptr) {
		cli_complain("out of memory");
		return STATUS_REFUSED;
	}
	if (cli->options->is_json)
		cli_print_json(json_pack("{s:s, s:s}", "software", software, "config", text));
	else
		fputs(text, stdout);
	return STATUS_DONE;
}

// clang-format off
const struct command router_commands[] = {
	{ "router", "config", READS, TOPIC_SITE, "print a router's complete configuration; SOFTWARE is frr or bird",
	  "router config frr --as 65000 --router-id 10.0.0.1 --nodes 10.0.0.0/24 --vip-prefixes 203.0.113.0/24",
	  .run = print_router_config, .refuses_empty_values = true,
	  OPERANDS(OPERAND("SOFTWARE", VALUE_TEXT, .words = "frr|bird")),
	  OPTIONS(OPTION("--as", "N", VALUE_NUMBER, "the router's AS number", .presence = REQUIRED),
	          OPTION("--router-id", "ADDRESS", VALUE_TEXT, "one of its IPv4 addresses", .presence = REQUIRED),
	          OPTION("--nodes", "LIST", VALUE_TEXT,
	                 "its muxes and hosts: prefixes, addresses, or interfaces for unnumbered BGP", .is_list = true),
	          OPTION("--upstream", "LIST", VALUE_TEXT,
	                 "the routers that send it a default route: addresses or interfaces", .is_list = true),
	          OPTION("--downstream", "LIST", VALUE_TEXT,
	                 "the routers below it: prefixes, addresses or interfaces", .is_list = true),
	          OPTION("--vip-prefixes", "LIST", VALUE_TEXT, "accept VIPs inside these prefixes", .is_list = true),
	          OPTION("--vm-prefixes", "LIST", VALUE_TEXT, "accept routes to VMs inside these", .is_list = true),
	          OPTION("--network-prefixes", "LIST", VALUE_TEXT,
	                 "accept exactly these routes, which muxes announce for networks.prefixes", .is_list = true),
	          OPTION("--node-prefixes", "LIST", VALUE_TEXT,
	                 "accept the nodes' own addresses inside these, for routed links", .is_list = true),
	          OPTION("--outside", "LIST", VALUE_TEXT,
	                 "its ports that lead to no mux or host, for the filter against forged packets", .is_list = true),
	          OPTION("--mux-as", "N", VALUE_NUMBER, "refuse routes to VMs from this AS"),
	          FLAG("--weights", "let the spines weight this leaf by its number of muxes (the default with frr)"),
	          FLAG("--no-weights", "let the spines give this leaf the same share as any other"),
	          OPTION("--subnets", "LIST", VALUE_TEXT,
	                 "announce the connected subnets inside these prefixes to other routers", .is_list = true),
	          OPTIONS_BGP_PASSWORD,
	          OPTION("--bfd-ms", "N", VALUE_NUMBER, "BFD's interval (default 100); 0 disables BFD"),
	          OPTION("--bfd-multiplier", "N", VALUE_NUMBER, "the lost BFD packets that end a session (default 3)"),
	          OPTION("--hold-s", "N", VALUE_NUMBER, "BGP's hold time (default 9)")) },
	{ 0 },
};
// clang-format on
