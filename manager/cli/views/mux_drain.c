// Draining a mux: it asks routers to send its traffic elsewhere, serves on, and withdraws when no packet for a VIP comes any more.
// --wait asks it until it says that it has. A mux that does not answer is asked again: only it knows whether packets come.
#include "manager/cli/views/mux_drain.h"

#include <string.h>

#include "manager/cli/shell/polling.h"

enum { FIRST_PAUSE_MS = 50, LAST_PAUSE_MS = 500 };

struct mux_wait {
	struct cli *cli;
	const char *name;
	uint64_t version; // of the drain
	char state[32]; // what it said last; "down" or "unreachable": it does not answer
	bool has_packets; // is the following known?
	uint64_t packets; // for VIPs, since it started
	uint64_t asked_ms;
	bool is_rate_known;
	uint64_t packets_per_s;
};

static enum status check_name(const char *name)
{
	if (text_is_name(name))
		return STATUS_DONE;
	cli_complain("mux: a name is 1 to 63 of A-Z a-z 0-9 . _ -");
	return STATUS_USAGE;
}

static json_t *make_report(const char *name, const char *result, uint64_t version)
{
	return json_pack("{s:s, s:s, s:I}", "mux", name, "result", result, "version", (json_int_t)version);
}

static void report(const struct cli *cli, const char *name, const char *result, uint64_t version)
{
	if (cli->options->is_json)
		cli_print_json(make_report(name, result, version));
	else
		printf("mux %s %s (version %llu)\n", name, result, (unsigned long long)version);
	fflush(stdout);
}

// ---- waiting ----

static uint64_t find_counter(const struct node_status *node, const char *name)
{
	for (uint32_t i = 0; i < node->n_counters; i++)
		if (strcmp(node->counters[i].name, name) == 0)
			return node->counters[i].value;
	return 0;
}

// What came from the network and was not the node's own.
static void take_packets(struct mux_wait *w, const struct node_status *node)
{
	uint64_t packets = find_counter(node, "rx_packets") - find_counter(node, "to_tap_packets") -
	                   find_counter(node, "segment_hellos_received");
	uint64_t now = clock_ms(CLOCK_MONOTONIC);
	w->is_rate_known = w->has_packets && packets >= w->packets && now > w->asked_ms;
	if (w->is_rate_known)
		w->packets_per_s = (packets - w->packets) * 1000 / (now - w->asked_ms);
	w->has_packets = true;
	w->packets = packets;
	w->asked_ms = now;
}

static bool answers(const struct mux_wait *w)
{
	return w->state[0] != '\0' && strcmp(w->state, "down") != 0 && strcmp(w->state, "unreachable") != 0;
}

// True: it has heard of the drain, and carried it out.
static bool take_node(struct mux_wait *w, const struct node_status *node)
{
	(void)text_copy(w->state, sizeof w->state, node->state);
	w->is_rate_known = false;
	if (!answers(w)) {
		w->has_packets = false;
		return false;
	}
	take_packets(w, node);
	return node->version >= w->version && strcmp(w->state, "drained") == 0;
}

static bool is_mark_there(struct mux_wait *w)
{
	struct store state;
	struct error err = { 0 };
	struct object_key key = object_key_of_name(OBJECT_MUX_DRAIN, w->name);
	if (client_query(w->cli->client, query_name(OBJECT_MUX, QUERY_KEY, w->name, 0), &state, &err) != 0)
		return true; // no answer is no reason to end
	bool is_there = store_lookup_mark(&state, &key) != NULL;
	store_fini(&state);
	return is_there;
}

// Would it announce, whether or not anybody hears of it?
static bool is_in_service(const char *state)
{
	return strcmp(state, "announcing") == 0 || strcmp(state, "isolated") == 0 || strcmp(state, "no-gateway") == 0;
}

static enum status ask(struct mux_wait *w, bool *ret_is_drained)
{
	struct node_list nodes;
	struct error err = { 0 };
	struct nodes_request which = { .role = ROLE_MUX, .vip_page = 1 };
	*ret_is_drained = false;
	if (!text_copy(which.name, sizeof which.name, w->name) ||
	    client_list_nodes(w->cli->client, &which, &nodes, &err) != 0)
		return STATUS_DONE;
	bool is_undrained = nodes.n == 0;
	for (uint32_t i = 0; i < nodes.n; i++) {
		*ret_is_drained = take_node(w, &nodes.items[i]);
		is_undrained = nodes.items[i].version >= w->version && is_in_service(w->state);
	}
	node_list_fini(&nodes);
	if (!is_undrained || is_mark_there(w))
		return STATUS_DONE;
	cli_complain("mux drain: %s is not drained any more", w->name);
	return STATUS_REFUSED;
}

static void show(const struct mux_wait *w, char *shown, size_t size)
{
	char line[96];
	char rate[48] = "";
	if (w->is_rate_known)
		(void)text_format(rate, sizeof rate, ", %llu packets a second", (unsigned long long)w->packets_per_s);
	(void)text_format(line, sizeof line, "state: %s%s", w->state, rate);
	if (w->cli->options->is_json || w->state[0] == '\0' || strcmp(line, shown) == 0)
		return;
	(void)text_copy(shown, size, line);
	puts(line);
	fflush(stdout);
}

static enum status report_timeout(const struct mux_wait *w)
{
	char what[96] = "it does not answer, so that nobody knows what still comes";
	if (answers(w) && w->is_rate_known)
		(void)text_format(what, sizeof what, "%llu packets a second still come", (unsigned long long)w->packets_per_s);
	else if (answers(w))
		(void)text_format(what, sizeof what, "what still comes is not known yet");
	cli_complain("mux drain: %s is %s after %u s: %s; it goes on draining until `anantactl mux undrain %s`", w->name,
	             w->state[0] != '\0' ? w->state : "not known", w->cli->options->wait_ms / 1000, what, w->name);
	return STATUS_UNREACHABLE;
}

static enum status wait_until_drained(struct mux_wait *w, bool *ret_is_drained)
{
	char shown[96] = "";
	struct polling polling = polling_begin(FIRST_PAUSE_MS, LAST_PAUSE_MS, w->cli->options->wait_ms);
	for (;;) {
		enum status status = ask(w, ret_is_drained);
		if (status != STATUS_DONE)
			return status;
		show(w, shown, sizeof shown);
		if (*ret_is_drained || !polling_pause(&polling))
			return STATUS_DONE;
	}
}

static enum status wait_and_report(struct cli *cli, const char *name, uint64_t version)
{
	struct mux_wait w = { .cli = cli, .name = name, .version = version };
	bool is_drained;
	enum status status = wait_until_drained(&w, &is_drained);
	if (status != STATUS_DONE)
		return status;
	if (cli->options->is_json) {
		json_t *document = make_report(name, "draining", version);
		json_object_set_new(document, "end", json_string(is_drained ? "drained" : "timeout"));
		json_object_set_new(document, "state", json_string(w.state));
		json_object_set_new(document, "packets_per_s",
		                    w.is_rate_known ? json_integer((json_int_t)w.packets_per_s) : json_null());
		cli_print_json(document);
	}
	return is_drained ? STATUS_DONE : report_timeout(&w);
}

// ---- the commands ----

enum status drain_mux(struct cli *cli, const char *operand)
{
	uint64_t version;
	bool has_to_wait = options_has(cli->options, OPTION_WAIT);
	struct change put = { .key = object_key_of_name(OBJECT_MUX_DRAIN, operand) };
	enum status status = check_name(operand);
	if (status == STATUS_DONE)
		status = cli_send_change(cli, &put, &version);
	if (status != STATUS_DONE)
		return status;
	if (!has_to_wait || !cli->options->is_json)
		report(cli, operand, "draining", version);
	return has_to_wait ? wait_and_report(cli, operand, version) : STATUS_DONE;
}

enum status undrain_mux(struct cli *cli, const char *operand)
{
	uint64_t version;
	struct change delete = { .key = object_key_of_name(OBJECT_MUX_DRAIN, operand), .is_delete = true };
	enum status status = check_name(operand);
	if (status == STATUS_DONE)
		status = cli_send_change(cli, &delete, &version);
	if (status == STATUS_DONE)
		report(cli, operand, "undrained", version);
	return status;
}
