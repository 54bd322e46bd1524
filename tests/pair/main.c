// ananta-pair: tries every sequence of events on a pair of servers (docs/internals/pair-model.md).
// The process forks for each event, so sequences share the work of their common prefix.
#include <err.h>
#include <getopt.h>
#include <inttypes.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/hash.h"
#include "common/base/text.h"
#include "tests/pair/clients.h"
#include "tests/pair/events.h"
#include "tests/pair/invariants.h"
#include "tests/pair/os/disk.h"
#include "tests/pair/os/files.h"
#include "tests/pair/report.h"
#include "tests/pair/site.h"

enum { DEPTH_MAX = 6, CPU_LIMIT_S = 60 };

static const char usage[] =
	"usage: ananta-pair [OPTION...]\n"
	"  --depth N        try all sequences of up to N events (default: 2)\n"
	"  --percent N      take only this share of the branches at each step\n"
	"  --part K/N       take only the Kth of N parts of the sequences\n"
	"  --after EVENTS   begin each sequence with these further events, such as stop1,off1\n"
	"  --replay EVENTS  run one sequence, and print the programs' logs\n"
	"  --gap-ms N       wait only so long between events, and check only after the last\n"
	"  --outages        add steady clients, and pauses and losses of link or power of 50 ms to 20 s as last events\n"
	"  --no-tunnels     the switch drops IP-in-IP\n"
	"  --seed N         for keys, timeouts and the order in which programs start (default: 1)\n"
	"  --show N         print so many sequences for each broken rule (default: 5)\n"
	"events: stop start off on cut plug pause resume drain skew undrain reboot rollback, each followed by 1 or 2.\n"
	"After cut2:500 the next event follows in 500 ms, without a check.";

static struct {
	uint64_t depth;
	char *prefix;
	uint64_t gap_ms; // 0: each event settles
	uint64_t percent; // of the branches that are taken
	uint64_t part; // from 1
	uint64_t n_parts;
	bool has_outages;
	bool has_tunnels;
	uint64_t seed;
	uint64_t n_shown;
} options = { .depth = 2, .percent = 100, .part = 1, .n_parts = 1, .has_tunnels = true, .seed = 1, .n_shown = 5 };

static char sequence[SEQUENCE_BYTES];
static bool is_checked = true;

// ---- Forks ----

struct checkpoint {
	struct disk_snapshot *disks[N_SERVERS];
	struct file_offsets offsets;
};

static void save_checkpoint(struct checkpoint *c)
{
	EACH_SERVER (s)
		c->disks[s - servers] = disk_save(s->name);
	files_save_offsets(&c->offsets);
}

// Returns true in the child. The parent waits for it, and undoes its writes.
static bool fork_branch(const struct checkpoint *c)
{
	int status;
	if (hash_bytes(sequence, strlen(sequence), options.seed) % 100 >= options.percent)
		return false;
	const pid_t child = _Fork();
	CHECK(child >= 0);
	if (child == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		return true;
	}
	CHECK(waitpid(child, &status, 0) == child);
	if (status != 0)
		report_crash(sequence);
	EACH_SERVER (s)
		disk_restore(c->disks[s - servers]);
	files_restore_offsets(&c->offsets);
	return false;
}

// ---- Sequences ----

// With a gap, the next event follows after that time, without a check.
static void append_event(struct pair_event e, uint64_t gap_ms)
{
	char name[EVENT_NAME_BYTES];
	char gap[16] = "";
	const size_t n = strlen(sequence);
	if (gap_ms != 0)
		(void)text_format(gap, sizeof gap, ":%" PRIu64, gap_ms);
	if (!text_format(sequence + n, sizeof sequence - n, "%s%s%s", n > 0 ? "," : "", event_format(e, name), gap))
		errx(2, "the sequence is too long");
}

static void check_sequence(void)
{
	report_begin_sequence(sequence);
	events_settle();
	invariants_check();
}

static void run_event(struct pair_event e, uint64_t gap_ms)
{
	event_apply(e);
	is_checked = gap_ms == 0;
	if (is_checked)
		check_sequence();
	else
		fiber_sleep(gap_ms * MS_US);
}

static void explore(uint64_t depth);

static void try_event(const struct checkpoint *c, struct pair_event e, uint64_t depth)
{
	const size_t n = strlen(sequence);
	append_event(e, options.gap_ms);
	if (fork_branch(c)) {
		run_event(e, options.gap_ms);
		explore(depth - 1);
		_exit(0);
	}
	sequence[n] = '\0';
}

// The lengths lie on both sides of the product's timeouts.
static void try_outages(const struct checkpoint *c, struct pair_event loss, enum event_kind return_kind)
{
	static const uint64_t lengths_ms[] = { 50,   95,   120,  200,   400,   700,   1100,  1600, 2200,
		                                   3000, 4500, 7000, 11000, 13900, 14500, 16500, 20000 };
	const struct pair_event end = { return_kind, loss.server };
	const size_t n = strlen(sequence);
	for (size_t i = 0; i < sizeof lengths_ms / sizeof *lengths_ms; i++) {
		append_event(loss, lengths_ms[i]);
		append_event(end, 0);
		if (fork_branch(c)) {
			run_event(loss, lengths_ms[i]);
			run_event(end, 0);
			_exit(0);
		}
		sequence[n] = '\0';
	}
}

// The second event decides the part. The first has too few values, so all parts repeat it.
static bool is_in_part(int event_index, uint64_t depth)
{
	if (depth + 1 != options.depth)
		return true;
	return (hash_bytes(sequence, strlen(sequence), 0) + (uint64_t)event_index) % options.n_parts + 1 == options.part;
}

static void try_each_event(uint64_t depth)
{
	struct checkpoint c;
	save_checkpoint(&c);
	for (int i = 0; i < N_EVENTS; i++) {
		const struct pair_event e = event_at(i);
		const bool is_idle = e.kind == SKEW && options.gap_ms == 0; // it would be over before the next event
		if (!event_is_possible(e) || is_idle || !is_in_part(i, depth))
			continue;
		try_event(&c, e, depth);
		if (options.has_outages && e.kind == LINK_GOES)
			try_outages(&c, e, LINK_RETURNS);
		if (options.has_outages && e.kind == POWER_GOES)
			try_outages(&c, e, POWER_RETURNS);
		if (options.has_outages && e.kind == PAUSE)
			try_outages(&c, e, RESUME);
	}
	EACH_SERVER (s)
		disk_discard(c.disks[s - servers]);
}

static void explore(uint64_t depth)
{
	if (depth > 0)
		try_each_event(depth);
	if (!is_checked)
		check_sequence();
}

// ---- The command line ----

static struct pair_event parse_event(const char *word)
{
	char name[EVENT_NAME_BYTES];
	for (int i = 0; i < N_EVENTS; i++)
		if (strcmp(word, event_format(event_at(i), name)) == 0 && event_is_possible(event_at(i)))
			return event_at(i);
	errx(2, "the event \"%s\" is unknown, or impossible after \"%s\"", word, sequence);
}

static uint64_t parse_number(const char *text, uint64_t max)
{
	uint64_t n;
	if (!text_parse_u64(text, 0, max, &n))
		errx(2, "%s is not a number up to %" PRIu64, text, max);
	return n;
}

static void parse_part(char *text)
{
	const char *part = strsep(&text, "/");
	if (text == NULL)
		errx(2, "%s", usage);
	options.n_parts = parse_number(text, UINT32_MAX);
	options.part = parse_number(part, options.n_parts);
	if (options.part == 0)
		errx(2, "the first part is 1");
}

static void parse_options(int argc, char **argv)
{
	static const struct option known[] = {
		{ "depth", required_argument, NULL, 'd' },
		{ "percent", required_argument, NULL, 'p' },
		{ "after", required_argument, NULL, 'a' },
		{ "replay", required_argument, NULL, 'r' },
		{ "gap-ms", required_argument, NULL, 'g' },
		{ "outages", no_argument, NULL, 'o' },
		{ "no-tunnels", no_argument, NULL, 't' },
		{ "seed", required_argument, NULL, 's' },
		{ "show", required_argument, NULL, 'n' },
		{ "part", required_argument, NULL, 'k' },
		{ 0 },
	};
	for (int option; (option = getopt_long(argc, argv, "", known, NULL)) != -1;) {
		switch (option) {
		case 'd': options.depth = parse_number(optarg, DEPTH_MAX); break;
		case 'p': options.percent = parse_number(optarg, 100); break;
		case 'k': parse_part(optarg); break;
		case 'a': options.prefix = optarg; break;
		case 'g': options.gap_ms = parse_number(optarg, UINT32_MAX); break;
		case 'o': options.has_outages = true; break;
		case 't': options.has_tunnels = false; break;
		case 's': options.seed = parse_number(optarg, UINT64_MAX); break;
		case 'n': options.n_shown = parse_number(optarg, UINT32_MAX); break;
		case 'r':
			options.prefix = optarg;
			options.depth = 0;
			is_tracing = true;
			break;
		default: errx(2, "%s", usage);
		}
	}
	if (optind < argc)
		errx(2, "%s", usage);
}

int main(int argc, char **argv)
{
	char replay[PATH_MAX];
	parse_options(argc, argv);
	setrlimit(RLIMIT_CPU, &(struct rlimit){ CPU_LIMIT_S, CPU_LIMIT_S }); // for each fork, so it ends only a hang
	report_create();
	site_create(options.seed, options.has_tunnels);
	invariants_check();
	if (options.has_outages)
		clients_start_steady();
	for (char *rest = options.prefix; rest != NULL && *rest != '\0';) {
		char *word = strsep(&rest, ",");
		const struct pair_event e = parse_event(strsep(&word, ":"));
		const uint64_t gap_ms = word != NULL ? parse_number(word, UINT32_MAX) : 0;
		append_event(e, gap_ms);
		run_event(e, gap_ms);
	}
	explore(options.depth);
	(void)text_format(replay, sizeof replay, "%s --seed %" PRIu64 "%s%s --replay", argv[0], options.seed,
	                  options.has_outages ? " --outages" : "", options.has_tunnels ? "" : " --no-tunnels");
	const bool has_passed = report_print(replay, (unsigned)options.n_shown);
	(void)fflush(stdout);
	_exit(has_passed ? 0 : 1); // the programs still run, so their libraries must not clean up
}
