#include "manager/clients/cli/bundle/bundle.h"

#include <limits.h>
#include <signal.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/io/os/child.h"
#include "common/io/os/clock.h"
#include "common/io/os/input_file.h"
#include "common/io/json/json_reader.h"
#include "common/io/os/scoped.h"
#include "common/model/limits.h"
#include "manager/clients/cli/bundle/archive.h"
#include "manager/clients/cli/bundle/secrets.h"
#include "manager/clients/cli/shell/connection_use.h"
#include "manager/clients/documents/json_values.h"

#define SELF "/proc/self/exe"

enum { PART_BYTES = 8 << 20, PART_MS = 30000, TOTAL_MS = 120000, NODES_MAX = 20, CONFIGS_MAX = 8, WORDS_MAX = 10 };
enum { PART_NAME_BYTES = 100 };

struct part {
	const char *name;
	const char *words[WORDS_MAX];
};

static const struct part machine_parts[] = {
	{ "machine/anantactl-version.txt", { SELF, "version" } },
	{ "machine/kernel.txt", { "uname", "-a" } },
	{ "machine/system.txt", { "cat", "/etc/os-release", "/proc/uptime", "/proc/loadavg", "/proc/meminfo" } },
	{ "machine/cpus.txt", { "lscpu" } },
	{ "machine/interfaces.txt", { "ip", "-details", "-statistics", "address" } },
	{ "machine/routes.txt", { "ip", "route", "show", "table", "all" } },
	{ "machine/rules.txt", { "ip", "rule" } },
	{ "machine/rules6.txt", { "ip", "-6", "rule" } },
	{ "machine/neighbors.txt", { "ip", "neighbor" } },
	{ "machine/listeners.txt", { "ss", "--listening", "--numeric", "--tcp", "--udp" } },
	{ "machine/firewall.txt", { "nft", "list", "ruleset" } },
};

// These parts need a leader. The largest come last.
static const struct part leader_parts[] = {
	{ "cluster/doctor.txt", { SELF, "doctor" } },
	{ "cluster/events.txt", { SELF, "events" } },
	{ "cluster/settings.json", { SELF, "settings", "show", "-o", "json" } },
	{ "cluster/muxes.json", { SELF, "mux", "list", "-o", "json" } },
	{ "cluster/hosts.txt", { SELF, "host", "list" } },
	{ "cluster/pools.txt", { SELF, "pool", "list" } },
	{ "cluster/vips.txt", { SELF, "vip", "list" } },
	{ "cluster/configuration.json", { SELF, "export" } },
	{ "cluster/dips.txt", { SELF, "dip", "list" } },
};

struct config_file {
	const char *path;
	json_t *root; // NULL: `err` says why
	struct error err;
};

struct bundle {
	const struct options *options;
	struct archive archive;
	uint64_t deadline_ms;
};

// ---- parts ----

// Runs the part's command, and adds its output to the archive. Returns the exit code, or -1. If ret_document is not
// NULL, it gets the output as JSON, or NULL.
static int collect_part(struct bundle *b, const struct part *part, json_t **ret_document)
{
	const char *argv[WORDS_MAX + 2] = {};
	const bool is_own = strcmp(part->words[0], SELF) == 0;
	const uint64_t now_ms = clock_ms(CLOCK_MONOTONIC);
	char timeout[32];
	struct child_output out;
	struct error err = {};
	size_t n = 0;
	if (now_ms >= b->deadline_ms) {
		archive_note_missing(&b->archive, part->name, "the report ran out of time");
		return -1;
	}
	for (; n < WORDS_MAX && part->words[n] != nullptr; n++)
		argv[n] = part->words[n];
	text_format(timeout, sizeof timeout, "--timeout=%u", (b->options->timeout_ms + 999) / 1000);
	argv[n] = is_own ? timeout : nullptr;
	if (!b->options->is_json && isatty(STDERR_FILENO))
		fprintf(stderr, "collecting %s\n", part->name);
	const uint64_t left_ms = b->deadline_ms - now_ms;
	if (child_run(argv, PART_BYTES, left_ms < PART_MS ? (uint32_t)left_ms : PART_MS, &out, &err) != 0)
		archive_note_missing(&b->archive, part->name, err.text);
	else if (out.status != 0 && (out.complaint[0] != '\0' || out.n == 0 || out.status < 0) &&
	         !(is_own && out.status == STATUS_WRONG))
		archive_note_missing(&b->archive, part->name, out.complaint[0] != '\0' ? out.complaint : "the command failed");
	else if (out.n == 0 && strcmp(argv[0], "journalctl") == 0)
		archive_note_missing(&b->archive, part->name, "the journal has no entries that this user may read");
	else if (out.n == 0)
		archive_add(&b->archive, part->name, "");
	if (out.n > 0)
		archive_add(&b->archive, part->name, out.text);
	if (ret_document != nullptr && out.n > 0)
		*ret_document = json_loads(out.text, 0, nullptr);
	memory_free(out.text);
	return out.status;
}

// ---- this machine ----

static const char *bgp_path(const json_t *config, const char *field, const char *otherwise)
{
	const char *path = json_string_value(json_object_get(json_object_get(config, "bgp"), field));
	return path != nullptr ? path : otherwise;
}

// Reads a configuration file and learns its secrets. It also learns the secrets of BIRD's file, which is not copied,
// because BIRD's log may quote it.
static void read_config(json_t *secrets, struct config_file *c)
{
	char *text;
	size_t n;
	if (input_file_read_text(c->path, LIMIT_CONFIG_FILE_BYTES, &text, &n, &c->err) != 0)
		return;
	secrets_learn(secrets, text);
	c->root = json_loadb(text, n, 0, nullptr);
	memory_free(text);
	if (json_object_get(c->root, "uplink") == nullptr && json_object_get(c->root, "cluster") == nullptr) {
		json_decref(c->root);
		c->root = nullptr;
		error_set(&c->err, ERR_INVALID, "%s is not a valid configuration, so its secrets cannot be removed safely",
		          c->path);
		return;
	}
	secrets_strip_config(secrets, c->root);
	const char *bird = bgp_path(c->root, "operator_file", bgp_path(c->root, "file", "/etc/bird/ananta.conf"));
	if (json_object_get(c->root, "bgp") == nullptr ||
	    input_file_read(bird, LIMIT_CONFIG_FILE_BYTES, &text, &n, &(struct error){}) != 0)
		return;
	secrets_learn(secrets, text);
	memory_free(text);
}

static const char *program_of(const json_t *config)
{
	if (json_object_get(config, "cluster") != nullptr)
		return "ananta-manager";
	return json_object_get(config, "local_socket") != nullptr ? "ananta-agent" : "ananta-mux";
}

static void collect_in(struct bundle *b, const char *dir, struct part part)
{
	char name[PART_NAME_BYTES];
	text_format(name, sizeof name, "%s/%s", dir, part.name);
	part.name = name;
	(void)collect_part(b, &part, nullptr);
}

static struct part journal_of(const char *name, const char *unit)
{
	return (struct part){
		name, { "journalctl", "--quiet", "--utc", "--output=short-iso-precise", "--lines=5000", "--unit", unit }
	};
}

static void collect_program(struct bundle *b, const struct config_file *c, uint32_t number)
{
	char dir[32];
	char name[PART_NAME_BYTES];
	const char *program = c->root != nullptr ? program_of(c->root) : "unknown";
	text_format(dir, sizeof dir, "machine/%u-%s", number, program);
	text_format(name, sizeof name, "%s/configuration.json", dir);
	SCOPED_PTR(free) char *text = json_dumps(c->root, JSON_INDENT(2));
	collect_in(b, dir, journal_of("log.txt", text != nullptr ? program : "ananta-*"));
	if (text == nullptr) {
		archive_note_missing(&b->archive, name, c->err.text);
		return;
	}
	archive_add(&b->archive, name, text);
	collect_in(b, dir, (struct part){ "version.txt", { program, "--version" } });
	collect_in(b, dir, (struct part){ "doctor.txt", { SELF, "doctor", "--local", c->path } });
	const char *uplink = json_string_value(json_object_get(json_object_get(c->root, "uplink"), "interface"));
	if (uplink != nullptr)
		collect_in(b, dir, (struct part){ "driver.txt", { "ethtool", "--driver", uplink } });
	if (uplink != nullptr && json_is_true(json_object_get(json_object_get(c->root, "uplink"), "shared"))) {
		collect_in(b, dir, (struct part){ "ingress.txt", { "tc", "filter", "show", "dev", uplink, "ingress" } });
		collect_in(b, dir, (struct part){ "egress.txt", { "tc", "filter", "show", "dev", uplink, "egress" } });
	}
	if (json_object_get(c->root, "bgp") == nullptr)
		return;
	const char *control = bgp_path(c->root, "control", "/run/bird/bird.ctl");
	collect_in(b, dir, (struct part){ "bgp.txt", { "birdc", "-r", "-s", control, "show", "protocols", "all" } });
	collect_in(b, dir, journal_of("bird-log.txt", "bird"));
}

static void collect_machine(struct bundle *b)
{
	static const char *const usual[] = { "/etc/ananta/manager.json", "/etc/ananta/mux.json", "/etc/ananta/agent.json" };
	struct config_file configs[CONFIGS_MAX] = {};
	uint32_t n = 0;
	for (; n < b->options->n_files; n++)
		configs[n].path = b->options->files[n];
	for (size_t i = 0; b->options->n_files == 0 && i < countof(usual); i++)
		if (access(usual[i], F_OK) == 0)
			configs[n++].path = usual[i];
	for (uint32_t i = 0; i < n; i++) // first, so that all secrets are known
		read_config(b->archive.secrets, &configs[i]);
	if (n == 0)
		archive_note_missing(&b->archive, "configuration files and logs",
		                     "no configuration is visible in /etc/ananta; name one with -f");
	for (uint32_t i = 0; i < n; i++) {
		collect_program(b, &configs[i], i + 1);
		json_decref(configs[i].root);
	}
	for (size_t i = 0; i < countof(machine_parts); i++)
		(void)collect_part(b, &machine_parts[i], nullptr);
}

// ---- the cluster ----

// Collects the full status of the muxes and hosts that have the worst findings.
static void collect_nodes(struct bundle *b, const json_t *findings)
{
	json_auto_t *seen = json_object();
	for (size_t i = 0; i < json_array_size(findings); i++) {
		const json_t *link = json_object_get(json_array_get(findings, i), "link");
		const char *kind = json_get_text(link, "kind");
		const char *node = json_get_text(link, "name");
		char name[PART_NAME_BYTES];
		text_format(name, sizeof name, "%s-%s.json", kind, node);
		if (!text_is_name(node) || (strcmp(kind, "mux") != 0 && strcmp(kind, "host") != 0) ||
		    json_object_get(seen, name) != nullptr)
			continue;
		if (json_object_size(seen) == NODES_MAX) {
			archive_note_missing(&b->archive, "cluster/nodes", "only the nodes with the worst findings are included");
			break;
		}
		json_object_set_new(seen, name, json_true());
		collect_in(b, "cluster/nodes", (struct part){ name, { SELF, kind, "show", node, "-o", "json" } });
	}
}

static void collect_cluster(struct bundle *b)
{
	json_auto_t *document = nullptr;
	const int status =
		collect_part(b, &(struct part){ "cluster/status.json", { SELF, "status", "-o", "json" } }, &document);
	if (status == STATUS_USAGE) {
		archive_note_missing(&b->archive, "cluster/",
		                     "the managers cannot be asked without --managers and a certificate");
		return;
	}
	collect_in(b, "cluster", (struct part){ "managers.json", { SELF, "cluster", "status", "-o", "json" } });
	collect_nodes(b, json_object_get(document, "findings"));
	for (size_t i = 0; i < countof(leader_parts); i++)
		if (status == STATUS_UNREACHABLE)
			archive_note_missing(&b->archive, leader_parts[i].name,
			                     "no leader answers, or it refuses this certificate");
		else
			(void)collect_part(b, &leader_parts[i], nullptr);
	collect_in(b, "cluster", (struct part){ "metrics.txt", { SELF, "metrics" } });
}

// ---- the command ----

static char unfinished[PATH_MAX];

static void on_interrupt(int number)
{
	unlink(unfinished);
	raise(number);
}

static void handle_interrupts(void (*handler)(int))
{
	const struct sigaction action = { .sa_handler = handler, .sa_flags = (int)SA_RESETHAND };
	sigaction(SIGINT, &action, nullptr);
	sigaction(SIGTERM, &action, nullptr);
}

static void print_result(const struct bundle *b, const char *path)
{
	const struct archive *a = &b->archive;
	if (b->options->is_json) {
		cli_print_json(json_pack("{s:s, s:I, s:O, s:O}", "file", cli_shown(path), "bytes", (json_int_t)a->n_bytes,
		                         "files", a->files, "missing", a->missing));
		return;
	}
	printf("wrote %s (%zu KiB)\n", cli_shown(path), a->n_bytes >> 10);
	for (size_t i = 0; i < json_array_size(a->missing); i++) {
		const json_t *item = json_array_get(a->missing, i);
		printf("%s  %s: %s\n", i == 0 ? "missing or incomplete:\n" : "",
		       json_string_value(json_object_get(item, "name")), json_string_value(json_object_get(item, "reason")));
	}
	puts("Keys and passwords are left out. Names and addresses are not, so review it before you share it.");
}

enum status bundle_write(struct cli *cli, const char *path)
{
	struct bundle b = { .options = cli->options, .deadline_ms = clock_ms(CLOCK_MONOTONIC) + TOTAL_MS };
	struct error err = {};
	char dated[64];
	const time_t now = time(nullptr);
	(void)strftime(dated, sizeof dated, "ananta-report-%Y%m%dT%H%M%SZ.tar.gz", gmtime_r(&now, &(struct tm){}));
	path = path != nullptr ? path : dated;
	if (b.options->n_files > CONFIGS_MAX)
		error_set(&err, ERR_INVALID, "-f can name at most %d files", CONFIGS_MAX);
	if (strcmp(path, "-") == 0)
		error_set(&err, ERR_INVALID, "the archive cannot go to standard output; name a file");
	if (err.code != 0 || archive_open(&b.archive, path, &err) != 0) {
		cli_complain("report: %s", err.text);
		return STATUS_USAGE;
	}
	text_copy(unfinished, sizeof unfinished, path);
	handle_interrupts(on_interrupt);
	connection_use_note(CONNECTION_MANAGERS);
	connection_use_note(CONNECTION_TLS);
	if (b.options->managers != nullptr)
		setenv("ANANTA_MANAGERS", b.options->managers, 1);
	if (b.options->tls_dir != nullptr)
		setenv("ANANTA_TLS", b.options->tls_dir, 1);
	unsetenv("COLUMNS");
	collect_machine(&b);
	collect_cluster(&b);
	const int code = archive_close(&b.archive, &err);
	handle_interrupts(SIG_DFL);
	if (code == 0) {
		print_result(&b, path);
	} else {
		cli_complain("report: %s", err.text);
		unlink(path);
	}
	archive_fini(&b.archive);
	return code == 0 ? STATUS_DONE : STATUS_USAGE;
}
