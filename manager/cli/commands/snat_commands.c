// anantactl snat list|whohad|revoke: leases, now and before.
#include <stdlib.h>
#include <string.h>

#include "common/io/clock.h"
#include "manager/cli/shell/command.h"
#include "manager/cli/shell/table.h"
#include "common/io/utc.h"
#include "manager/cli/views/snat_show.h"
#include "manager/api/facts/vm_address.h"
#include "manager/core/state/addr_list.h"

#define PORTS_TEXT_BYTES 16
#define REVOKED_SHOWN 20 // -o json prints all

static unsigned last_port(const struct lease *lease)
{
	return lease->first_port + lease->n_ports - 1u;
}

static const char *format_ports(const struct lease *lease, char buf[PORTS_TEXT_BYTES])
{
	(void)text_format(buf, PORTS_TEXT_BYTES, "%u-%u", lease->first_port, last_port(lease));
	return buf;
}

static json_t *make_lease(const struct store *state, const struct lease *lease)
{
	const struct dip_info *info = store_lookup_address(state, &lease->dip);
	return json_pack("{s:o, s:i, s:i, s:o, s:s?, s:s?, s:o, s:o, s:I}", "vip", json_from_addr(&lease->vip),
	                 "first_port", (int)lease->first_port, "last_port", (int)last_port(lease), "dip",
	                 json_from_addr(&lease->dip), "host", info != NULL ? info->host : NULL, "vm",
	                 info != NULL ? info->vm : NULL, "since", json_from_time(lease->granted_ms), "until",
	                 json_from_time(lease->ended_ms), "epoch", (json_int_t)lease->epoch);
}

static json_t *make_leases(const struct store *state, const struct lease_list *list)
{
	json_t *leases = json_array();
	for (uint32_t i = 0; i < list->n; i++)
		json_array_append_new(leases, make_lease(state, &list->items[i]));
	return leases;
}

static void print_leases_json(const struct store *state, const struct lease_list *runs)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < runs->n; i++) {
		for (uint32_t k = 0; k <= runs->items[i].n_more; k++) {
			const struct lease range = lease_range_at(&runs->items[i], k);
			cli_print_item(make_lease(state, &range), n++, 0);
		}
	}
	cli_end_items(n, 0);
	putchar('\n');
}

static void add_range(struct table *t, const struct store *state, const struct lease *run, uint32_t i)
{
	char ports[PORTS_TEXT_BYTES];
	const struct lease range = lease_range_at(run, i);
	json_t *row = make_lease(state, &range);
	json_object_set_new(row, "ports", json_string(format_ports(&range, ports)));
	table_add_row(t, row);
	json_decref(row);
}

// A row for each range, of which a cluster can have millions. The last range of a run has its widest row.
static void print_leases(const struct store *state, const struct lease_list *runs, bool has_until)
{
	struct table *t =
		table_create(has_until ? "VIP PORTS DIP HOST SINCE UNTIL <EPOCH" : "VIP PORTS DIP HOST SINCE <EPOCH");
	for (uint32_t i = 0; i < runs->n; i++) {
		add_range(t, state, &runs->items[i], runs->items[i].n_more);
		table_drop_rows(t);
	}
	table_flush(t, stdout);
	for (uint32_t i = 0; i < runs->n; i++) {
		for (uint32_t k = 0; k <= runs->items[i].n_more; k++)
			add_range(t, state, &runs->items[i], k);
		table_flush(t, stdout);
	}
	table_destroy(t);
}

// What of the leases is asked for. An unspecified address is any.
struct lease_filter {
	struct ip_addr vip;
	struct ip_addr dip;
	uint16_t port; // 0: any
	uint64_t at_ms; // 0: those that are held now
	bool is_history; // whenever they were held
	bool is_revoke; // without the blocks of outside addresses, which cannot be taken
	bool takes_runs;
};

static bool is_wanted(const struct lease_filter *f, const struct lease *lease)
{
	if (!ip_addr_is_unspecified(&f->vip) && !ip_addr_equal(&f->vip, &lease->vip))
		return false;
	if (!ip_addr_is_unspecified(&f->dip) && !ip_addr_equal(&f->dip, &lease->dip))
		return false;
	if (f->port != 0 && !lease_has_port(lease, f->port))
		return false;
	if (f->is_history)
		return true;
	if (f->at_ms == 0)
		return lease->ended_ms == 0;
	return lease->granted_ms <= f->at_ms && (lease->ended_ms == 0 || f->at_ms < lease->ended_ms);
}

// The DIPs that have these leases, or blocks of the outside address of `host`, which may be NULL.
static enum status get_holders(struct cli *cli, const struct lease_filter *f, const struct node_info *host,
                               const struct lease_list *leases)
{
	if (!ip_addr_is_unspecified(&f->dip))
		return cli_query_more(cli, query_addr(OBJECT_DIP, QUERY_KEY, &f->dip, WITH_HOST));
	if (ip_addr_is_unspecified(&f->vip))
		return cli_query_more(cli, query_all(OBJECT_DIP, WITH_HOST));
	struct addr_list dips = { 0 };
	enum status status =
		host != NULL ? cli_query_more(cli, query_name(OBJECT_DIP, QUERY_HOST, host->name, 0)) : STATUS_DONE;
	for (uint32_t i = 0; status == STATUS_DONE && i < leases->n; i++)
		if (addr_list_append(&dips, &leases->items[i].dip) != 0)
			status = cli_report(&(struct error){ .code = ERR_NO_MEMORY, .text = "out of memory" });
	addr_list_make_set(&dips);
	if (status == STATUS_DONE)
		status = cli_query_more(
			cli, (struct query){ .kind = OBJECT_DIP, .by = QUERY_KEY, .n_addrs = dips.n, .addrs = dips.items });
	addr_list_fini(&dips);
	return status;
}

// The state, and the leases that a filter lets pass.
static enum status get_leases(struct cli *cli, const struct lease_filter *f, const struct store **ret_state,
                              struct leases_reply **ret_leases)
{
	const struct leases_request which = {
		.vip = f->vip, .port = f->port, .at_ms = f->at_ms, .dip = f->dip, .takes_runs = f->takes_runs
	};
	*ret_state = &cli->state;
	enum status status =
		cli_query(cli, ip_addr_is_unspecified(&f->vip) ? query_all(OBJECT_CLUSTER, 0)
	                                                   : query_addr(OBJECT_HOST, QUERY_OUTSIDE, &f->vip, 0));
	const struct node_info *host = status == STATUS_DONE ? store_find_outside(*ret_state, &f->vip) : NULL;
	if (host != NULL && (f->at_ms != 0 || f->is_revoke)) {
		cli_complain(
			"snat: this is the outside address of %s, whose blocks are not leased; `anantactl snat list` shows "
			"who has them now, and `anantactl events` when DIPs were attached",
			host->name);
		return STATUS_REFUSED;
	}
	if (status == STATUS_DONE)
		status = cli_get_leases(cli, &which, ret_leases);
	if (status == STATUS_DONE)
		status = get_holders(cli, f, host, &(*ret_leases)->leases);
	if (status != STATUS_DONE)
		return status;
	struct lease_list *list = &(*ret_leases)->leases;
	if (f->at_ms == 0 && !f->is_revoke && outside_append_blocks(*ret_state, list) != 0) {
		cli_complain("out of memory");
		return STATUS_REFUSED;
	}
	uint32_t n = 0;
	for (uint32_t i = 0; i < list->n; i++)
		if (is_wanted(f, &list->items[i]))
			list->items[n++] = list->items[i];
	list->n = n;
	return STATUS_DONE;
}

static enum status parse_option(const struct cli *cli, unsigned bit, const char *what, struct ip_addr *addr)
{
	const char *text = options_get(cli->options, bit);
	return text == NULL ? STATUS_DONE : cli_parse_addr(what, text, addr);
}

static enum status parse_vip_port(const char *text, struct lease_filter *f)
{
	struct error err = { 0 };
	if (ip_endpoint_parse(text, &f->vip, &f->port, &err) == 0)
		return STATUS_DONE;
	cli_complain("VIP:PORT: %s", err.text);
	return STATUS_USAGE;
}

// ---- list ----

static enum status list_leases(struct cli *cli, const char *operand)
{
	struct lease_filter f = { .takes_runs = true };
	const struct store *state;
	struct leases_reply *leases;
	enum status status = parse_option(cli, OPTION_VIP, "--vip", &f.vip);
	if (status == STATUS_DONE)
		status = parse_option(cli, OPTION_DIP, "--dip", &f.dip);
	if (status == STATUS_DONE)
		status = get_leases(cli, &f, &state, &leases);
	if (status != STATUS_DONE)
		return status;
	if (cli->options->is_json)
		print_leases_json(state, &leases->leases);
	else
		print_leases(state, &leases->leases, false);
	return STATUS_DONE;
}

// ---- whohad ----

static int compare_granted(const void *a, const void *b)
{
	const struct lease *x = a;
	const struct lease *y = b;
	return x->granted_ms < y->granted_ms ? -1 : x->granted_ms > y->granted_ms;
}

static bool is_before_log(const struct lease_filter *f, const struct leases_reply *leases)
{
	return f->at_ms != 0 && f->at_ms < leases->log_since_ms;
}

static void print_holders(const struct store *state, const struct lease_filter *f, const struct leases_reply *leases)
{
	char utc[UTC_TEXT_BYTES];
	if (f->at_ms != 0)
		cli_complain("at %s", utc_format(f->at_ms, utc));
	if (leases->leases.n > 0)
		print_leases(state, &leases->leases, true);
	else
		printf("nobody%s\n", is_before_log(f, leases) ? " that is known" : "");
	if (is_before_log(f, leases))
		printf("the log reaches back to %s: what ended before is not known any more\n",
		       utc_format(leases->log_since_ms, utc));
}

static json_t *make_holders(const struct store *state, const struct lease_filter *f, const struct leases_reply *leases)
{
	return json_pack("{s:o, s:i, s:o, s:o, s:b, s:o}", "vip", json_from_addr(&f->vip), "port", (int)f->port, "at",
	                 json_from_time(f->at_ms), "log_since", json_from_time(leases->log_since_ms), "before_log",
	                 is_before_log(f, leases), "leases", make_leases(state, &leases->leases));
}

static enum status parse_at(const struct cli *cli, struct lease_filter *f)
{
	const char *text = options_get(cli->options, OPTION_AT);
	struct error err = { 0 };
	f->is_history = text == NULL;
	if (text == NULL)
		return STATUS_DONE;
	if (utc_parse_past(text, clock_ms(CLOCK_REALTIME), &f->at_ms, &err) == 0 && f->at_ms != 0)
		return STATUS_DONE;
	cli_complain("--at: %s", err.code != 0 ? err.text : "must be after the first second of 1970");
	return STATUS_USAGE;
}

static enum status show_holders(struct cli *cli, const char *operand)
{
	struct lease_filter f = { 0 };
	const struct store *state;
	struct leases_reply *leases;
	enum status status = parse_vip_port(operand, &f);
	if (status == STATUS_DONE)
		status = parse_at(cli, &f);
	if (status == STATUS_DONE)
		status = get_leases(cli, &f, &state, &leases);
	if (status != STATUS_DONE)
		return status;
	if (leases->leases.n > 0)
		qsort(leases->leases.items, leases->leases.n, sizeof *leases->leases.items, compare_granted);
	if (cli->options->is_json)
		cli_print_json(make_holders(state, &f, leases));
	else
		print_holders(state, &f, leases);
	return STATUS_DONE;
}

// ---- revoke ----

static enum status parse_revoke(const struct cli *cli, const char *operand, struct lease_filter *f)
{
	bool has_dip = options_get(cli->options, OPTION_DIP) != NULL;
	if ((operand != NULL) == has_dip) {
		cli_complain("snat revoke: either VIP:PORT or --dip ADDRESS says what to revoke");
		return STATUS_USAGE;
	}
	return has_dip ? parse_option(cli, OPTION_DIP, "--dip", &f->dip) : parse_vip_port(operand, f);
}

static enum status send_revoke(struct cli *cli, const struct lease_filter *f, uint64_t *ret_version)
{
	struct error err = { 0 };
	struct snat_op op = { .kind = SNAT_REVOKE, .vip = f->vip, .first_port = f->port, .dip = f->dip };
	struct snat_op_list ops = { .n = 1, .capacity = 1, .items = &op };
	return client_operate(cli->client, &ops, ret_version, &err) == 0 ? STATUS_DONE : cli_report(&err);
}

static void print_revoked(const struct store *state, const struct lease_list *list)
{
	char vip[IP_ADDR_TEXT_BYTES];
	char dip[IP_ADDR_TEXT_BYTES];
	char ports[PORTS_TEXT_BYTES];
	for (uint32_t i = 0; i < list->n && i < REVOKED_SHOWN; i++)
		printf(ip_addr_is_v4(&list->items[i].vip) ? "%s:%s taken from %s\n" : "[%s]:%s taken from %s\n",
		       ip_addr_format(&list->items[i].vip, vip), format_ports(&list->items[i], ports),
		       ip_addr_format(&list->items[i].dip, dip));
	if (list->n > REVOKED_SHOWN)
		printf("... and %u leases more\n", list->n - REVOKED_SHOWN);
	printf("Connections that used these ports are cut: muxes drop their replies. The ports are leased again after %u s "
	       "at the "
	       "earliest;\nthe DIP may ask for others at once, as long as it is in a snat list.\n",
	       state->settings.snat_quarantine_s);
}

static enum status refuse_revoke(const struct cli *cli, const char *operand)
{
	if (operand != NULL)
		cli_complain("snat: %s is leased to nobody", operand);
	else
		cli_complain("snat: %s holds no lease", options_get(cli->options, OPTION_DIP));
	return STATUS_REFUSED;
}

// What goes is looked up first, so that the operator is told.
static enum status revoke(struct cli *cli, const char *operand)
{
	struct lease_filter f = { .is_revoke = true };
	const struct store *state;
	struct leases_reply *leases;
	uint64_t version;
	enum status status = parse_revoke(cli, operand, &f);
	if (status == STATUS_DONE)
		status = get_leases(cli, &f, &state, &leases);
	if (status != STATUS_DONE)
		return status;
	status = leases->leases.n == 0 ? refuse_revoke(cli, operand) : send_revoke(cli, &f, &version);
	if (status == STATUS_DONE && cli->options->is_json)
		cli_print_json(json_pack("{s:s, s:o, s:I}", "result", "revoked", "leases", make_leases(state, &leases->leases),
		                         "version", (json_int_t)version));
	else if (status == STATUS_DONE)
		print_revoked(state, &leases->leases);
	return status;
}

const struct command snat_commands[] = {
	{ "snat", "show", "VIP", 0, 0, "show the use of a VIP's ports: in total, by DIP, and for the busiest destinations",
	  "snat show 203.0.113.10", show_snat },
	{ "snat", "list", NULL, 0, OPTION_VIP | OPTION_DIP, "list the current port leases", "snat list --vip 203.0.113.10",
	  list_leases },
	{ "snat", "whohad", "VIP:PORT", 0, OPTION_AT, "the same as `snat lookup`",
	  "snat whohad 203.0.113.10:2056 --at 2026-11-24T10:00:00Z", show_holders },
	{ "snat", "lookup", "VIP:PORT", 0, OPTION_AT,
	  "find the holders of a port of a VIP or outside address. Exit with 0 even if there is none",
	  "snat lookup 198.51.100.101:2056", show_holders },
	{ "snat", "revoke", "[VIP:PORT]", 0, OPTION_DIP,
	  "end the lease of a port, or all leases of a DIP. Their connections break", "snat revoke 203.0.113.10:2056",
	  revoke },
	{ 0 },
};
