// anantactl capture: packets of a VIP, a client or a DIP, as muxes and agents get them, in one file for Wireshark.
#include <errno.h>
#include <fcntl.h>
#include <stdcountof.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/io/os/new_file.h"
#include "common/model/typed_port.h"
#include "common/model/vip.h"
#include "manager/clients/cli/capture/packet_order.h"
#include "manager/clients/cli/capture/pcapng.h"
#include "manager/clients/cli/shell/command.h"
#include "manager/clients/cli/shell/member_names.h"
#include "manager/clients/cli/shell/table.h"
#include "manager/clients/cli/shell/shared_rows.h"
#include "manager/clients/rpc/network_cache.h"

#define HELD_BYTES_MAX (64u << 20) // limits the packets that are held back to wait for older ones
#define HELD_LIVE_US 1000000 // limits that wait while another program reads the output
#define WRITE_BYTES (1u << 16)

struct capture_port {
	char node[NAME_BYTES];
	char name[NAME_BYTES];
};

struct capture_source { // a mux or host, or both if they have one name
	char name[NAME_BYTES];
	uint64_t n_packets;
	uint64_t n_lost;
	uint64_t n_lost_by_ended;
	char ended[CAPTURE_TEXT_BYTES];
};

struct capture_view {
	const char *path;
	FILE *file;
	bool is_live; // packets are written as they arrive
	bool is_failed;
	bool misses_node; // the leader has lost one
	struct error err; // the error that ended the capture
	uint32_t snaplen;
	struct pcapng writer;
	struct packet_order order;
	uint32_t n_ports; // each is an interface of the file
	uint32_t ports_capacity;
	struct capture_port *ports;
	uint32_t n_sources;
	uint32_t sources_capacity;
	struct capture_source *sources;
	uint64_t n_packets;
	uint64_t newest_us;
};

static void capture_view_fini(struct capture_view *v)
{
	pcapng_fini(&v->writer);
	packet_order_fini(&v->order);
	memory_free(v->ports);
	memory_free(v->sources);
}

// ---- writing ----

static bool flush_file(struct capture_view *v)
{
	struct pcapng *w = &v->writer;
	if (w->is_short)
		error_set(&v->err, ERR_NO_MEMORY, "out of memory");
	else if (w->n > 0 && (fwrite(w->bytes, 1, w->n, v->file) != w->n || fflush(v->file) != 0) && errno != EPIPE)
		error_set(&v->err, ERR_IO, "%s: %s", v->path, strerror(errno));
	v->is_failed = v->is_failed || v->err.code != 0 || ferror(v->file);
	w->n = 0;
	return !v->is_failed;
}

static void write_packet(struct capture_view *v, struct ordered_packet *o)
{
	const struct captured_packet *p = &o->packet;
	const struct pcapng_packet packet = {
		.interface = o->interface,
		.time_us = p->time_us,
		.length = p->length,
		.n_bytes = (uint32_t)p->n_bytes,
		.bytes = p->bytes,
		.comment = member_names_in(p->comment),
	};
	pcapng_add_packet(&v->writer, &packet);
	memory_free(o->packet.bytes);
	if (v->writer.n >= WRITE_BYTES)
		(void)flush_file(v);
}

static bool has_to_write(const struct capture_view *v, uint64_t now_us)
{
	const struct packet_order *o = &v->order;
	if (o->n == 0)
		return false;
	return o->n_bytes > HELD_BYTES_MAX || (v->is_live && o->heap[0].packet.time_us + HELD_LIVE_US <= now_us);
}

static bool on_tick(void *user)
{
	struct capture_view *v = user;
	struct ordered_packet oldest;
	const uint64_t now_us = clock_us(CLOCK_REALTIME);
	while (has_to_write(v, now_us) && packet_order_take(&v->order, &oldest))
		write_packet(v, &oldest);
	return flush_file(v);
}

// ---- replies of the nodes ----

static struct capture_source *find_source(struct capture_view *v, const char *name)
{
	for (uint32_t i = 0; i < v->n_sources; i++)
		if (strcmp(v->sources[i].name, name) == 0)
			return &v->sources[i];
	struct capture_source *sources = memory_grow(v->sources, v->n_sources, &v->sources_capacity, sizeof *sources);
	if (sources == nullptr)
		return nullptr;
	v->sources = sources;
	sources[v->n_sources] = (struct capture_source){};
	text_copy(sources[v->n_sources].name, sizeof sources->name, name);
	return &sources[v->n_sources++];
}

// Returns UINT32_MAX if out of memory.
static uint32_t find_interface(struct capture_view *v, const char *node, const char *port)
{
	char name[2 * NAME_BYTES];
	for (uint32_t i = 0; i < v->n_ports; i++)
		if (strcmp(v->ports[i].name, port) == 0 && strcmp(v->ports[i].node, node) == 0)
			return i;
	struct capture_port *ports = memory_grow(v->ports, v->n_ports, &v->ports_capacity, sizeof *ports);
	if (ports == nullptr)
		return UINT32_MAX;
	v->ports = ports;
	ports[v->n_ports] = (struct capture_port){};
	text_copy(ports[v->n_ports].node, sizeof ports->node, node);
	text_copy(ports[v->n_ports].name, sizeof ports->name, port);
	text_format(name, sizeof name, "%s/%s", node, port);
	v->n_ports++;
	return pcapng_add_interface(&v->writer, name, v->snaplen);
}

static bool on_reply(struct capture_reply *r, void *user)
{
	struct capture_view *v = user;
	struct capture_source *source = r->node[0] != '\0' ? find_source(v, r->node) : nullptr;
	if (r->node[0] == '\0') {
		if (r->more)
			fprintf(stderr, "capturing at %u muxes and hosts; Ctrl-C ends it\n", v->n_sources);
		return true;
	}
	bool has_room = source != nullptr;
	for (uint32_t i = 0; has_room && i < r->n_packets; i++) {
		const uint32_t interface = find_interface(v, r->node, r->packets[i].port);
		has_room = interface != UINT32_MAX && packet_order_put(&v->order, &r->packets[i], interface) == 0;
		v->n_packets += has_room;
		source->n_packets += has_room;
	}
	if (!has_room) {
		error_set(&v->err, ERR_NO_MEMORY, "out of memory");
		return false;
	}
	const uint64_t n_lost = source->n_lost_by_ended + r->n_lost;
	source->n_lost = n_lost > source->n_lost ? n_lost : source->n_lost;
	v->misses_node |= r->is_cut_off;
	if (r->ended[0] != '\0') {
		memcpy(source->ended, r->ended, sizeof source->ended);
		source->n_lost_by_ended = n_lost;
	}
	return on_tick(v);
}

// ---- the end ----

// Records each node's losses at the interface of the node's first port.
static void write_losses(struct capture_view *v)
{
	for (uint32_t i = 0; i < v->n_sources; i++) {
		const struct capture_source *s = &v->sources[i];
		uint32_t port = 0;
		while (port < v->n_ports && strcmp(v->ports[port].node, s->name) != 0)
			port++;
		char comment[2 * CAPTURE_TEXT_BYTES];
		text_format(comment, sizeof comment, "%s: ended by: %s", s->name, s->ended[0] != '\0' ? s->ended : "anantactl");
		if (port < v->n_ports)
			pcapng_add_losses(&v->writer, port, clock_us(CLOCK_REALTIME), s->n_lost, comment);
	}
}

static void write_rest(struct capture_view *v)
{
	struct ordered_packet oldest;
	while (packet_order_take(&v->order, &oldest))
		write_packet(v, &oldest);
	write_losses(v);
	(void)flush_file(v);
}

static int compare_sources(const void *a, const void *b)
{
	return strcmp(((const struct capture_source *)a)->name, ((const struct capture_source *)b)->name);
}

// Prints to standard error, unless the summary is JSON and the packets go to a file.
static void print_summary(struct capture_view *v, bool is_json)
{
	FILE *out = strcmp(v->path, "-") == 0 || !is_json ? stderr : stdout;
	qsort(v->sources, v->n_sources, sizeof *v->sources, compare_sources);
	if (is_json) {
		json_t *nodes = json_array();
		for (uint32_t i = 0; i < v->n_sources; i++) {
			const struct capture_source *s = &v->sources[i];
			json_array_append_new(nodes, json_pack("{s:s, s:I, s:I, s:s}", "node", s->name, "packets",
			                                       (json_int_t)s->n_packets, "lost", (json_int_t)s->n_lost, "ended",
			                                       s->ended));
		}
		json_auto_t *document = json_pack("{s:s, s:I, s:o}", "file", cli_shown(v->path), "packets",
		                                  (json_int_t)v->n_packets, "nodes", nodes);
		json_dumpf(document, out, JSON_INDENT(2) | JSON_PRESERVE_ORDER);
		fputc('\n', out);
		return;
	}
	struct table *t = table_create("NODE <PACKETS <LOST ENDED");
	for (uint32_t i = 0; i < v->n_sources; i++) {
		const struct capture_source *s = &v->sources[i];
		table_add(t, s->name);
		table_add_u64(t, s->n_packets);
		table_add_u64(t, s->n_lost);
		table_add(t, s->ended);
	}
	table_print(t, out);
	table_destroy(t);
	fprintf(out, "%llu packets in %s\n", (unsigned long long)v->n_packets, cli_shown(v->path));
}

// ---- the command ----

static enum status read_addr(struct cli *cli, const char *option, struct ip_addr *ret_addr)
{
	const char *text = options_get(cli->options, option);
	return text == nullptr ? STATUS_DONE : cli_parse_addr(option, text, ret_addr);
}

// The port may name the protocol, as in 53/udp.
static int read_service(const struct options *o, struct capture_request *r, struct error *err)
{
	struct typed_ports ports = {};
	if (options_has(o, "--port") && typed_ports_parse(options_get(o, "--port"), &ports, err) != 0)
		return error_prefix(err, "--port: ");
	if (ports.last != 0 || ports.target != 0)
		return error_set(err, ERR_INVALID, "--port: must be one port, like 80 or 53/udp");
	r->port = ports.first;
	r->protocol = ports.protocol;
	if (options_has(o, "--protocol") && typed_protocol_parse(options_get(o, "--protocol"), &r->protocol, err) != 0)
		return error_prefix(err, "--protocol: ");
	if (ports.protocol != 0 && ports.protocol != r->protocol)
		return error_set(err, ERR_INVALID, "--protocol: contradicts --port %s", options_get(o, "--port"));
	return 0;
}

static int read_service_and_limits(const struct options *o, struct capture_request *r, struct error *err)
{
	uint64_t seconds = CAPTURE_MS / 1000;
	uint64_t snaplen = CAPTURE_SNAPLEN;
	TRY(read_service(o, r, err));
	TRY(options_get_number(o, "--seconds", 1, CAPTURE_MS_MAX / 1000, &seconds, err));
	TRY(options_get_number(o, "--packets", 1, CAPTURE_PACKETS_MAX, &r->n_packets, err));
	TRY(options_get_number(o, "--snaplen", 14, UINT16_MAX, &snaplen, err));
	r->duration_ms = (uint32_t)seconds * 1000;
	r->snaplen = (uint32_t)snaplen;
	return 0;
}

static enum status read_request(struct cli *cli, struct capture_request *r)
{
	struct error err = {};
	const char *node = options_get(cli->options, "--node");
	*r = (struct capture_request){ .step = CAPTURE_BEGIN, .n_packets = CAPTURE_PACKETS };
	if (read_addr(cli, "--vip", &r->vip) != STATUS_DONE)
		return STATUS_USAGE;
	if (read_addr(cli, "--client", &r->client) != STATUS_DONE)
		return STATUS_USAGE;
	if (read_addr(cli, "--dip", &r->dip) != STATUS_DONE)
		return STATUS_USAGE;
	if (read_service_and_limits(cli->options, r, &err) != 0) {
		cli_complain("capture: %s", err.text);
		return STATUS_USAGE;
	}
	if (!options_has_any(cli->options, "--vip", "--client", "--dip")) {
		cli_complain("capture: --vip, --client or --dip is missing; try `anantactl capture --help`");
		return STATUS_USAGE;
	}
	if (node != nullptr && !text_copy(r->node, sizeof r->node, node)) {
		cli_complain("capture: --node: a name has at most %d characters", NAME_BYTES - 1);
		return STATUS_USAGE;
	}
	return STATUS_DONE;
}

static enum status open_file(struct capture_view *v)
{
	const bool is_stdout = strcmp(v->path, "-") == 0;
	if (is_stdout && isatty(STDOUT_FILENO)) {
		cli_complain("capture: name a file, or send the output to a program: `anantactl capture ... | tshark -r -`");
		return STATUS_USAGE;
	}
	v->is_live = is_stdout;
	// A capture shows the tenants' traffic, and an existing file would keep its mode and its readers, so the file is
	// created anew. A pipe or a device is the operator's choice.
	struct stat st;
	int fd = -1;
	const bool is_special = !is_stdout && lstat(v->path, &st) == 0 && !S_ISREG(st.st_mode);
	const bool is_link = is_special && S_ISLNK(st.st_mode);
	if (is_link && st.st_uid != 0 && st.st_uid != geteuid()) {
		cli_complain("capture: %s is another user's link; name the file itself", v->path);
		return STATUS_USAGE;
	}
	if (is_special)
		fd = open(v->path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | (is_link ? 0 : O_NOFOLLOW), 0600);
	else if (!is_stdout)
		fd = new_file_create(v->path, 0600);
	if (is_stdout)
		v->file = stdout;
	else if (fd >= 0)
		v->file = fdopen(fd, "wb");
	if (v->file != nullptr)
		return STATUS_DONE;
	cli_complain("capture: %s: %s", v->path, strerror(errno));
	return STATUS_USAGE;
}

// The client cannot send queries during a capture, so this fetches the networks for the packets' comments first.
static enum status fetch_networks(struct cli *cli, const struct capture_request *r)
{
	struct ip_addr addrs[] = { r->vip, r->dip, r->client };
	const enum status status = cli_query(cli, query_addr(OBJECT_VIP, QUERY_KEY, &r->vip, WITH_NETWORK));
	if (cli->state.networks.n > 0)
		addrs[0] = ((const struct network *)store_at(&cli->state.networks, 0))->blocks[0].addr;
	network_cache_prefetch(cli->client, addrs, countof(addrs));
	return status;
}

static enum status run_capture(struct cli *cli, struct capture_view *v, const struct capture_request *r)
{
	const struct client_capture capture = { .on_reply = on_reply, .on_tick = on_tick, .user = v };
	struct error err = {};
	pcapng_begin(&v->writer, "anantactl " ANANTA_VERSION,
	             "packets as muxes and hosts received them; each comment gives the verdict");
	const int code = client_capture(cli->client, r, &capture, &err);
	write_rest(v);
	if (v->file != stdout && fclose(v->file) != 0 && v->err.code == 0)
		error_set(&v->err, ERR_IO, "%s: %s", v->path, strerror(errno));
	if (v->n_sources > 0)
		print_summary(v, cli->options->is_json);
	if (v->err.code != 0) {
		cli_complain("capture: %s", v->err.text);
		return STATUS_REFUSED;
	}
	if (code != 0)
		return cli_report(&err);
	return v->misses_node ? STATUS_UNREACHABLE : STATUS_DONE;
}

static enum status capture_packets(struct cli *cli, const char *operand)
{
	SCOPED(capture_view_fini) struct capture_view v = { .path = operand != nullptr ? operand : "-" };
	struct capture_request r;
	enum status status = read_request(cli, &r);
	if (status != STATUS_DONE)
		return status;
	v.snaplen = r.snaplen;
	status = cli_connect(cli);
	if (status != STATUS_DONE)
		return status;
	status = open_file(&v);
	if (status != STATUS_DONE)
		return status;
	status = fetch_networks(cli, &r);
	if (status != STATUS_DONE)
		return status;
	return run_capture(cli, &v, &r);
}

// clang-format off
const struct command capture_commands[] = {
	{ "capture", nullptr, READS, TOPIC_OBSERVE,
	  "capture packets at muxes and hosts as pcapng, each with its fate. Needs --vip, --client or --dip",
	  "capture --vip 203.0.113.10 --seconds 20 trace.pcapng", .run = capture_packets,
	  OPERANDS(OPTIONAL_OPERAND("FILE", VALUE_TEXT)),
	  OPTIONS(OPTION("--dip", "ADDRESS", VALUE_DIP, "only packets of this DIP",
	                 .completion = OFFER_DIP),
	          OPTION_VIP,
	          OPTION("--protocol", "PROTOCOL", VALUE_TEXT, "only tcp, udp, icmp, icmp6 or this protocol number",
	                 .words = WORDS_OF_PROTOCOLS),
	          OPTION("--client", "ADDRESS", VALUE_CLIENT, "only packets of this client"),
	          OPTION("--port", "N", VALUE_TEXT, "only packets with this port on either side"),
	          OPTION("--node", "NAME", VALUE_HOST, "only this mux or host", .completion = OFFER_SERVER),
	          OPTION("--seconds", "N", VALUE_NUMBER, "the duration: 10 by default, at most 300"),
	          OPTION("--packets", "N", VALUE_NUMBER,
	                 "the limit for each node: 10,000 by default, at most 1,000,000 and 64 MB"),
	          OPTION("--snaplen", "BYTES", VALUE_NUMBER,
	                 "the bytes to keep of each packet. The default of 192 covers the headers")) },
	{ 0 },
};
// clang-format on
