#include "tests/sim/options.h"

#include <getopt.h>
#include <stdlib.h>
#include <string.h>

#include "common/model/limits.h"
#include "tests/sim/networks.h"
#include "tests/sim/rivals.h"

static const char *const mode_names[] = {
	[MODE_ANANTA] = "ananta", [MODE_MAGLEV] = "maglev", [MODE_GLB] = "glb", [MODE_BEAMER] = "beamer"
};

static const char *const router_hash_names[] = {
	[ROUTER_MODULO] = "modulo", [ROUTER_THRESHOLD] = "threshold", [ROUTER_RESILIENT] = "resilient"
};

static const char *const filters_names[] = {
	[FILTERS_ON] = "on", [FILTERS_OFF] = "off", [FILTERS_EMPTIED] = "emptied"
};

static const char *const action_names[CHURN_ACTIONS] = {
	[CHURN_MUX_KILL] = "mux-kill",
	[CHURN_MUX_HANG] = "mux-hang",
	[CHURN_DIPS] = "dips",
	[CHURN_ADD] = "add",
	[CHURN_FAIL] = "fail",
	[CHURN_DRAIN] = "drain",
	[CHURN_FLAP] = "flap",
	[CHURN_WEIGHTS] = "weights",
	[CHURN_HOST_KILL] = "host-kill",
	[CHURN_HOST_DIE] = "host-die",
	[CHURN_AGENT_RESTART] = "agent-restart",
	[CHURN_AGENT_LOSE] = "agent-lose",
	[CHURN_LEADER] = "leader",
	[CHURN_LINK] = "link",
	[CHURN_REVOKE] = "revoke",
	[CHURN_DETACH] = "detach",
	[CHURN_LATE] = "late",
	[CHURN_KEYS] = "keys",
	[CHURN_FLOOD] = "flood",
	[CHURN_MIGRATE] = "migrate",
	[CHURN_LOCATORS] = "locators",
	[CHURN_SCALE] = "scale",
	[CHURN_ROLL] = "roll",
	[CHURN_POWER] = "power",
	[CHURN_PARTITION] = "partition",
	[CHURN_ONE_WAY] = "one-way",
	[CHURN_PROBE_FAILS] = "probe-fails",
	[CHURN_AGENT_AWAY] = "agent-away",
	[CHURN_MUX_AWAY] = "mux-away",
};

static const struct {
	const char *name;
	const char *plan;
} built_in[] = {
	{ "none", "" },
	{ "trouble", "mux-kill=1@10+5,dips=10%@10+5" },
	{ "muxes", "mux-kill=1@7+3,mux-hang=2@9+6" },
	{ "dips", "dips=10%@10+4" },
	{ "drain", "drain=10%@8+3,mux-kill=1@11+5" },
	{ "flap", "flap=5%@2+3,mux-kill=1@7+4" },
	{ "weights", "weights=10%@10+3,mux-kill=1@11+5" },
	{ "lasting", "add=2%@17+4,fail=10%@14+7,mux-kill=1@11+5,agent-restart=10%@13+6,leader=2@29+9" },
	{ "orchestrator", "scale=25%@0.02+1,roll=1@0.1+1,mux-kill=1@7+4,agent-restart=10%@9+5" },
	{ "hosts", "host-kill=1@13+6,mux-kill=1@11+5" },
	{ "deaths", "host-die=1@10+5,detach=2@10+10" },
	{ "moves", "migrate=20%@5+3,mux-kill=1@5+4,leader=1@5+4" },
	{ "agents", "agent-restart=20%@5+3,dips=10%@12+4,mux-kill=1@9+5" },
	{ "agents-lose", "agent-lose=20%@5+3" },
	{ "leader", "leader=4@12+4,dips=10%@12+5,mux-kill=1@12+6" },
	{ "late", "late=5@12+3,dips=10%@12+4,mux-kill=1@6+5" },
	{ "storm", "mux-kill=1@10+5,dips=5%@10+5,drain=5%@13+7,agent-restart=10%@7+2,mux-hang=1@17+8,leader=2@19+9,"
	           "flap=1%@11+6,weights=5%@31+12,late=3@23+9" },
	{ "snat", "mux-kill=1@23+9,mux-hang=2@17+6,leader=2@31+12,link=10%@7+4,agent-restart=10%@11+5,revoke=2@9+8,"
	          "detach=2@13+7,late=3@29+15" },
	{ "site", "power=9@47+3,partition=8@47+19,one-way=8@47+33,mux-kill=1@13+12" },
	{ "leaderless", "leader=100000@100000+1,power=12@31+3,partition=9@43+19,one-way=8@37+33,probe-fails=7@23+10" },
	{ "restarts", "agent-away=1@26+3,agent-away=4@26+13,mux-away=2@11+8" },
	{ "fastpath", "mux-kill=1@13+5,agent-restart=10%@7+3,dips=5%@9+5,host-kill=1@19+8,keys@3+2,"
	              "leader=2@23+9,link=10%@11+4" },
};

const char *sim_mode_name(enum sim_mode mode)
{
	return mode_names[mode];
}

// ---- The plan ----

static const char *expand(const char *text)
{
	for (uint32_t i = 0; i < sizeof built_in / sizeof *built_in; i++)
		if (strcmp(built_in[i].name, text) == 0)
			return built_in[i].plan;
	return text;
}

static bool parse_action(const char **at, enum churn_action *ret_action)
{
	size_t n = strcspn(*at, "=@,");
	for (uint32_t i = 0; i < CHURN_ACTIONS; i++) {
		if (strlen(action_names[i]) != n || memcmp(action_names[i], *at, n) != 0)
			continue;
		*ret_action = (enum churn_action)i;
		*at += n;
		return true;
	}
	return false;
}

static bool parse_seconds(const char **at, char mark, double *ret_seconds)
{
	char *end;
	if (**at != mark)
		return true;
	*ret_seconds = strtod(*at + 1, &end);
	bool is_number = end != *at + 1 && *ret_seconds > 0;
	*at = end;
	return is_number;
}

static bool parse_item(const char **at, struct churn_item *item)
{
	*item = (struct churn_item){ .amount = 1, .period_s = 10 };
	if (!parse_action(at, &item->action))
		return false;
	if (**at == '=') {
		char *end;
		item->amount = (uint32_t)strtoul(*at + 1, &end, 10);
		if (end == *at + 1 || item->amount == 0)
			return false;
		item->is_percent = *end == '%';
		*at = end + item->is_percent;
	}
	if (!parse_seconds(at, '@', &item->period_s))
		return false;
	item->first_s = item->period_s;
	return parse_seconds(at, '+', &item->first_s) && (**at == ',' || **at == '\0');
}

bool churn_parse(const char *text, struct sim_options *o, const char **ret_problem)
{
	const char *at = expand(text);
	o->n_churn = 0;
	while (*at != '\0') {
		*ret_problem = at;
		if (o->n_churn == CHURN_ITEMS_MAX || !parse_item(&at, &o->churn[o->n_churn]))
			return false;
		o->n_churn++;
		at += *at == ',';
	}
	return true;
}

bool plan_has(const struct sim_options *o, enum churn_action action)
{
	for (uint32_t i = 0; i < o->n_churn; i++)
		if (o->churn[i].action == action)
			return true;
	return false;
}

// ---- The command line ----

static const char help[] =
	"usage: ananta-sim [OPTION...]\n"
	"\n"
	"Runs connections through a simulated data centre (docs/internals/simulator.md). Defaults are in brackets.\n"
	"\n"
	"  --seed N             the source of all randomness [1]\n"
	"  --mode MODE          ananta, or an imitation of maglev, glb or beamer. The last two protect only\n"
	"                       TCP, so compare them with --udp 0 [ananta]\n"
	"  --churn PLAN         the faults [none]\n"
	"  --sabotage NAME      break a mechanism, to prove that the checks notice\n"
	"  --json               print one object, with keys in a fixed order; traces go to standard error\n"
	"  --trace N            trace the first N broken connections\n"
	"  --follow C           trace connection C\n"
	"  --explain N          predict every Nth packet as `anantactl explain` does, and check the result\n"
	"\n"
	"The data centre:\n"
	"  --muxes N, --hosts N, --dips N, --routers N  [8, 20, 80, 2]\n"
	"  --vips N             each has a TCP and a UDP endpoint [DIPs / 20]\n"
	"  --networks N         all VMs are members of N private networks on one prefix, at most one a VIP [0]\n"
	"  --locators BITS      with --networks: members have locators, and each host has a prefix of this length\n"
	"  --out PERCENT        DIPs that start in no VIP, if the plan has dips or roll [20]\n"
	"  --uptime S           the monotonic clocks at the start [1000]\n"
	"  --skew S             the longest delay of an update [1]\n"
	"  --router-hash HASH   how routers choose a mux: modulo; threshold, as Linux does; or resilient [modulo]\n"
	"  --detect S           routers notice a dead mux after 0.5 to 1.5 times this [0.3]\n"
	"  --drain S            the VIPs' drain_s. It also bounds GLB's draining and Beamer's timeout [3600]\n"
	"  --idle S             the VIPs' idle.tcp_s\n"
	"  --max-pins N         pins of a mux; 0: none [262144]\n"
	"  --max-pps N          packets a second of a mux; 0: unlimited [0]\n"
	"  --snat-ports N       ports that a VIP can lease [2048]\n"
	"  --snat-max-ports N   the same, to one DIP [512]\n"
	"  --quarantine S       the quarantine of ranges [30]\n"
	"  --delay US, --client-delay US, --jitter US  of links [100, 5000, 50]\n"
	"  --loss P, --duplicate P, --reorder P        probabilities on each link, from 0 to below 1 [0]\n"
	"\n"
	"Servers with shared uplinks:\n"
	"  --filters MODE       each host is its own DIP, mux i runs on host i, and frames pass the tc filters.\n"
	"                       on; off: without a flow cache; emptied: each cache is emptied about every 5 s\n"
	"  --vms                with --filters: the hosts keep their VMs, and only the agents have filters\n"
	"  --worker-delay US    the longest wait of a frame for its worker [1000]\n"
	"  --ip6                all addresses are IPv6\n"
	"\n"
	"Connections:\n"
	"  --affinity           endpoints have client affinity; each client opens 256 connections\n"
	"  --balance-load       TCP endpoints balance by load\n"
	"  --ordered            each VIP has one writer, and closes the others' connections. Only IPv4, and without "
	"--filters\n"
	"  --connections N      their number [20000]\n"
	"  --seconds S          the period in which they start [60]\n"
	"  --lifetime MIN:MAX   in seconds; short ones are more frequent [0.5:25]\n"
	"  --requests N         consecutive requests of each [2 to 5]\n"
	"  --patience S         a client gives up after this time without progress [60]\n"
	"  --udp PERCENT        UDP connections [10]\n"
	"  --again PERCENT      clients that return from the same port after losing their VM [0]\n"
	"  --reuse N            TCP clients outside make N more connections from their port, one after the other [0]\n"
	"  --snat PERCENT       connections that VMs open to outside servers [0]\n"
	"  --inner PERCENT      the part of those that go to VIPs instead, with Fastpath [0]\n"
	"  --private PERCENT    with --networks: connections that members open to private VIPs [25]\n"
	"\n"
	"PLAN is a list ACTION[=AMOUNT[%]][@PERIOD[+FIRST]],... For example, mux-kill=1@10+5 kills one mux\n"
	"every 10 s, starting 5 s after the first connection.\n"
	"  mux-kill=N           muxes die, and return empty after half a period\n"
	"  mux-hang=S           a mux pauses, and continues with its old state\n"
	"  dips=N%              half as many DIPs leave their VIPs, and others join\n"
	"  add=N%               DIPs join their VIPs, and none leaves\n"
	"  fail=N%              the leader takes DIPs out for half a period, and their VMs keep running\n"
	"  drain=N%             DIPs are drained or undrained\n"
	"  flap=N%              the same DIPs leave and return within a second\n"
	"  weights=N%           DIPs get another weight\n"
	"  scale=N%             DIPs get weights from 1 to 100, in one command each\n"
	"  roll=N               DIPs are replaced while their VMs keep running, in one command each\n"
	"  host-kill=N          hosts die, and their DIPs are removed and detached 3 s later\n"
	"  host-die=N           hosts die, and are only marked: as silent after 2 s, as dead after 15 s\n"
	"  agent-restart=N%     agents restart with their flow tables\n"
	"  agent-lose=N%        agents restart without them\n"
	"  leader=S             the cluster has no leader\n"
	"  link=N%              nodes lose the leader, and reconnect within 0.8 s\n"
	"  late=S               for half a period, a quarter of the nodes get their updates this much later\n"
	"  revoke=N             an operator revokes leases\n"
	"  detach=N             VMs are detached, and attached within two periods, half of them on any host\n"
	"  migrate=N%           running VMs move to another host\n"
	"  locators             with --locators: the setting is turned off, or on again\n"
	"  keys                 the keys rotate by one step, once all nodes have the last one\n"
	"  power=S              a server (host i and mux i) is off, and boots with its saved state\n"
	"  partition=S          up to half of the servers reach neither the others nor the leader\n"
	"  one-way=S            the packets from one server to another are lost\n"
	"  probe-fails=S        a VM's probe fails, which matters while its agent has no leader\n"
	"  agent-away=S         an agent restarts with its flow table, and its filters go on meanwhile\n"
	"  mux-away=S           a mux restarts with its saved state, and routers go on sending to its filters\n"
	"  flood=N              one VIP gets N SYNs a second from distinct addresses, for half a period\n"
	"\n"
	"--sabotage NAME (tests/sim/seeds.txt has the expected results):\n"
	"  no-chain             agents lack the hash seed, so they ask no other owner\n"
	"  lost-chain           packets that agents pass on are lost\n"
	"  short-history        nodes know only two generations\n"
	"  no-merging           the cluster stays at schema 5, where the 65th generation evicts the first\n"
	"  ordered-requests     the cluster stays at schema 6, which takes a lower request number for a repetition\n"
	"  no-owner-reports     the leader ignores the agents' reports of moved flows, so agents must search\n"
	"  empty-owner-reports  those reports name no buckets\n"
	"  other-seed           agents and muxes hash differently\n"
	"  no-flags             muxes know one generation and use no pins, so every moved packet detours\n"
	"  wrong-pins           pins name another DIP of the VIP, with the same result\n"
	"  damaged-pins         pins have a wrong signature, with the same result\n"
	"  no-copy              a VM moves without its flows\n"
	"  no-silence           neither managers nor muxes notice unreachable hosts\n"
	"  no-avoidance         muxes ignore their probes and the hosts' reports\n"
	"  no-reports           muxes ignore only the reports, and so forget the connections at stand-ins\n"
	"  no-notices           agents get no role notices\n"
	"  no-floor             agents get leases without waiting for the muxes\n"
	"  shifted-leases       a worker uses the range next to its own\n"
	"  wrong-vm             one packet in 64 reaches another VM\n"
	"  wrong-network        one packet in 64 reaches the VM with the same address in another network\n"
	"  no-acks              the leader moves locators on without waiting for hosts and muxes\n"
	"  no-nat               the servers are in snat.never\n"
	"  no-quarantine        managers skip the quarantine\n"
	"  lost-answers         agents get leases, but no answers\n"
	"  forged-offers        messages between agents are corrupt, so connections stay with the muxes\n"
	"  no-fastpath          Fastpath is off, for comparison\n"
	"  slow-muxes           the path through muxes takes 50 ms more\n"
	"  no-restore           a new agent's filters do not learn the connections of its flow table\n"
	"  no-fetch             a new agent does not fetch the unread reports\n"
	"  no-staying           the muxes' filters keep no connection at a server whose agent is away\n"
	"  never-away           an agent's filters never notice that it is away\n"
	"  no-shares            overloaded muxes drop packets of any VIP\n"
	"\n"
	"Exit code: 0, or 1 after a broken connection or a violation, or 2 for wrong usage.\n"
	"\n"
	"PLAN may also be one of these names:\n";

static const char see_help[] = "See ananta-sim --help.\n";

static void print_help(void)
{
	fputs(help, stdout);
	for (uint32_t i = 0; i < sizeof built_in / sizeof *built_in; i++)
		printf("  %-20s %s\n", built_in[i].name, built_in[i].plan);
}

static void die(const char *option, const char *text)
{
	fprintf(stderr, "ananta-sim: --%s %s: not a value of this option\n%s", option, text, see_help);
	exit(2);
}

static uint32_t number(const char *option, const char *text, uint32_t min, uint32_t max)
{
	char *end;
	unsigned long value = strtoul(text, &end, 10);
	if (*text == '\0' || *end != '\0' || value < min || value > max)
		die(option, text);
	return (uint32_t)value;
}

static double seconds(const char *option, const char *text)
{
	char *end;
	double value = strtod(text, &end);
	if (*text == '\0' || *end != '\0' || !(value >= 0 && value <= 1e6))
		die(option, text);
	return value;
}

static uint32_t chance(const char *option, const char *text)
{
	double value = seconds(option, text);
	if (value >= 1)
		die(option, text);
	return (uint32_t)(value * 4294967296.0);
}

static void parse_lifetime(const char *text, struct sim_options *o)
{
	char *end;
	o->lifetime_min_s = strtod(text, &end);
	if (*end != ':')
		die("lifetime", text);
	o->lifetime_max_s = strtod(end + 1, &end);
	if (*end != '\0' || o->lifetime_min_s <= 0 || o->lifetime_max_s < o->lifetime_min_s)
		die("lifetime", text);
}

static enum sim_mode parse_mode(const char *text)
{
	for (uint32_t i = 0; i < sizeof mode_names / sizeof *mode_names; i++)
		if (strcmp(mode_names[i], text) == 0)
			return (enum sim_mode)i;
	die("mode", text);
	return MODE_ANANTA;
}

static enum router_hash parse_router_hash(const char *text)
{
	for (enum router_hash hash = ROUTER_MODULO; hash <= ROUTER_RESILIENT; hash++)
		if (strcmp(router_hash_names[hash], text) == 0)
			return hash;
	die("router-hash", text);
	return ROUTER_MODULO;
}

static enum sim_filters parse_filters(const char *text)
{
	for (enum sim_filters mode = FILTERS_ON; mode <= FILTERS_EMPTIED; mode++)
		if (strcmp(filters_names[mode], text) == 0)
			return mode;
	die("filters", text);
	return FILTERS_NONE;
}

static void parse_churn(const char *text, struct sim_options *o)
{
	const char *problem;
	o->churn_text = text;
	if (!churn_parse(text, o, &problem))
		die("churn", problem);
}

enum option_id {
	OPT_SEED = 1,
	OPT_MODE,
	OPT_ROUTER_HASH,
	OPT_FILTERS,
	OPT_VMS,
	OPT_WORKER_DELAY,
	OPT_IP6,
	OPT_AFFINITY,
	OPT_ORDERED,
	OPT_BALANCE_LOAD,
	OPT_MUXES,
	OPT_HOSTS,
	OPT_DIPS,
	OPT_VIPS,
	OPT_ROUTERS,
	OPT_CONNECTIONS,
	OPT_REQUESTS,
	OPT_UDP,
	OPT_AGAIN,
	OPT_REUSE,
	OPT_OUT,
	OPT_SNAT,
	OPT_INNER,
	OPT_NETWORKS,
	OPT_LOCATORS,
	OPT_PRIVATE,
	OPT_SNAT_PORTS,
	OPT_SNAT_MAX_PORTS,
	OPT_QUARANTINE,
	OPT_SECONDS,
	OPT_LIFETIME,
	OPT_PATIENCE,
	OPT_SKEW,
	OPT_UPTIME,
	OPT_DETECT,
	OPT_DRAIN,
	OPT_IDLE,
	OPT_DELAY,
	OPT_CLIENT_DELAY,
	OPT_JITTER,
	OPT_LOSS,
	OPT_DUPLICATE,
	OPT_REORDER,
	OPT_MAX_PINS,
	OPT_MAX_PPS,
	OPT_CHURN,
	OPT_EXPLAIN,
	OPT_TRACE,
	OPT_FOLLOW,
	OPT_SABOTAGE,
	OPT_JSON,
	OPT_HELP
};

static const struct option table[] = {
	{ "seed", required_argument, NULL, OPT_SEED },
	{ "mode", required_argument, NULL, OPT_MODE },
	{ "router-hash", required_argument, NULL, OPT_ROUTER_HASH },
	{ "filters", required_argument, NULL, OPT_FILTERS },
	{ "vms", no_argument, NULL, OPT_VMS },
	{ "worker-delay", required_argument, NULL, OPT_WORKER_DELAY },
	{ "ip6", no_argument, NULL, OPT_IP6 },
	{ "affinity", no_argument, NULL, OPT_AFFINITY },
	{ "ordered", no_argument, NULL, OPT_ORDERED },
	{ "balance-load", no_argument, NULL, OPT_BALANCE_LOAD },
	{ "muxes", required_argument, NULL, OPT_MUXES },
	{ "hosts", required_argument, NULL, OPT_HOSTS },
	{ "dips", required_argument, NULL, OPT_DIPS },
	{ "vips", required_argument, NULL, OPT_VIPS },
	{ "routers", required_argument, NULL, OPT_ROUTERS },
	{ "connections", required_argument, NULL, OPT_CONNECTIONS },
	{ "requests", required_argument, NULL, OPT_REQUESTS },
	{ "udp", required_argument, NULL, OPT_UDP },
	{ "again", required_argument, NULL, OPT_AGAIN },
	{ "reuse", required_argument, NULL, OPT_REUSE },
	{ "out", required_argument, NULL, OPT_OUT },
	{ "snat", required_argument, NULL, OPT_SNAT },
	{ "inner", required_argument, NULL, OPT_INNER },
	{ "networks", required_argument, NULL, OPT_NETWORKS },
	{ "locators", required_argument, NULL, OPT_LOCATORS },
	{ "private", required_argument, NULL, OPT_PRIVATE },
	{ "snat-ports", required_argument, NULL, OPT_SNAT_PORTS },
	{ "snat-max-ports", required_argument, NULL, OPT_SNAT_MAX_PORTS },
	{ "quarantine", required_argument, NULL, OPT_QUARANTINE },
	{ "seconds", required_argument, NULL, OPT_SECONDS },
	{ "lifetime", required_argument, NULL, OPT_LIFETIME },
	{ "patience", required_argument, NULL, OPT_PATIENCE },
	{ "uptime", required_argument, NULL, OPT_UPTIME },
	{ "skew", required_argument, NULL, OPT_SKEW },
	{ "detect", required_argument, NULL, OPT_DETECT },
	{ "drain", required_argument, NULL, OPT_DRAIN },
	{ "idle", required_argument, NULL, OPT_IDLE },
	{ "delay", required_argument, NULL, OPT_DELAY },
	{ "client-delay", required_argument, NULL, OPT_CLIENT_DELAY },
	{ "jitter", required_argument, NULL, OPT_JITTER },
	{ "loss", required_argument, NULL, OPT_LOSS },
	{ "duplicate", required_argument, NULL, OPT_DUPLICATE },
	{ "reorder", required_argument, NULL, OPT_REORDER },
	{ "max-pins", required_argument, NULL, OPT_MAX_PINS },
	{ "max-pps", required_argument, NULL, OPT_MAX_PPS },
	{ "churn", required_argument, NULL, OPT_CHURN },
	{ "explain", required_argument, NULL, OPT_EXPLAIN },
	{ "trace", required_argument, NULL, OPT_TRACE },
	{ "follow", required_argument, NULL, OPT_FOLLOW },
	{ "sabotage", required_argument, NULL, OPT_SABOTAGE },
	{ "json", no_argument, NULL, OPT_JSON },
	{ "help", no_argument, NULL, OPT_HELP },
	{ 0 },
};

// Of the world and its connections; false: it is another option.
static bool take_size(struct sim_options *o, int id, const char *text)
{
	switch (id) {
	case OPT_SEED: o->seed = strtoull(text, NULL, 10); return true;
	case OPT_MUXES: o->n_muxes = number("muxes", text, 1, 64); return true;
	case OPT_HOSTS: o->n_hosts = number("hosts", text, 1, 10000); return true;
	case OPT_DIPS: o->n_dips = number("dips", text, 1, 60000); return true;
	case OPT_VIPS: o->n_vips = number("vips", text, 1, 20000); return true;
	case OPT_ROUTERS: o->n_routers = number("routers", text, 1, 16); return true;
	case OPT_CONNECTIONS: o->n_connections = number("connections", text, 1, 1u << 27); return true;
	case OPT_REQUESTS: o->n_requests = number("requests", text, 1, UINT16_MAX); return true;
	case OPT_UDP: o->udp_percent = number("udp", text, 0, 100); return true;
	case OPT_AGAIN: o->again_percent = number("again", text, 0, 100); return true;
	case OPT_REUSE: o->n_reuses = number("reuse", text, 0, UINT16_MAX); return true;
	case OPT_OUT: o->out_percent = number("out", text, 0, 90); return true;
	case OPT_SNAT: o->snat_percent = number("snat", text, 0, 100); return true;
	case OPT_INNER: o->inner_percent = number("inner", text, 0, 100); return true;
	case OPT_NETWORKS: o->n_networks = number("networks", text, 0, NETWORKS_MAX); return true;
	case OPT_LOCATORS: o->locator_bits = number("locators", text, 22, 29); return true;
	case OPT_PRIVATE: o->private_percent = number("private", text, 0, 100); return true;
	case OPT_SNAT_PORTS: o->snat_ports = number("snat-ports", text, 64, 64512) / 8 * 8; return true;
	case OPT_SNAT_MAX_PORTS: o->snat_max_ports = number("snat-max-ports", text, 16, 65536); return true;
	case OPT_QUARANTINE: o->quarantine_s = number("quarantine", text, 1, 86400); return true;
	default: return false;
	}
}

// Of time and of links.
static bool take_link(struct sim_options *o, int id, const char *text)
{
	switch (id) {
	case OPT_SECONDS: o->seconds = seconds("seconds", text); return true;
	case OPT_LIFETIME: parse_lifetime(text, o); return true;
	case OPT_PATIENCE: o->patience_s = seconds("patience", text); return true;
	case OPT_UPTIME: o->uptime_s = number("uptime", text, 1000, 400000000); return true;
	case OPT_SKEW: o->skew_s = seconds("skew", text); return true;
	case OPT_DETECT: o->detect_s = seconds("detect", text); return true;
	case OPT_DRAIN: o->drain_s = number("drain", text, 1, 30 * 86400); return true;
	case OPT_IDLE: o->idle_s = number("idle", text, 10, 30 * 86400); return true;
	case OPT_MAX_PPS: o->max_pps = number("max-pps", text, 0, 100000000); return true;
	case OPT_MAX_PINS: o->max_pins = number("max-pins", text, 0, 1u << 24); return true;
	case OPT_DELAY: o->delay_us = number("delay", text, 1, 10000000); return true;
	case OPT_CLIENT_DELAY: o->client_delay_us = number("client-delay", text, 1, 10000000); return true;
	case OPT_WORKER_DELAY: o->worker_delay_us = number("worker-delay", text, 1, 10000000); return true;
	case OPT_JITTER: o->jitter_us = number("jitter", text, 0, 10000000); return true;
	case OPT_LOSS: o->loss = chance("loss", text); return true;
	case OPT_DUPLICATE: o->duplicate = chance("duplicate", text); return true;
	case OPT_REORDER: o->reorder = chance("reorder", text); return true;
	default: return false;
	}
}

static void take_option(struct sim_options *o, int id, const char *text)
{
	if (take_size(o, id, text) || take_link(o, id, text))
		return;
	switch (id) {
	case OPT_MODE: o->mode = parse_mode(text); break;
	case OPT_ROUTER_HASH: o->router_hash = parse_router_hash(text); break;
	case OPT_VMS: o->has_vms = true; break;
	case OPT_FILTERS: o->filters = parse_filters(text); break;
	case OPT_IP6: o->is_ip6 = true; break;
	case OPT_AFFINITY: o->has_affinity = true; break;
	case OPT_ORDERED: o->is_ordered = true; break;
	case OPT_BALANCE_LOAD: o->balances_load = true; break;
	case OPT_CHURN: parse_churn(text, o); break;
	case OPT_EXPLAIN: o->explain = number("explain", text, 1, UINT32_MAX); break;
	case OPT_TRACE: o->n_trace = number("trace", text, 0, 1000); break;
	case OPT_FOLLOW: o->follow = number("follow", text, 0, UINT32_MAX - 1); break;
	case OPT_SABOTAGE: o->sabotage = text; break;
	case OPT_JSON: o->json = true; break;
	case OPT_HELP: print_help(); exit(0);
	default: fputs(see_help, stderr); exit(2);
	}
}

static void check_networks(const struct sim_options *o)
{
	if (o->n_networks == 0 || (o->n_vips >= o->n_networks && o->n_vips <= o->n_networks * NETWORK_VIPS_MAX))
		return;
	fprintf(stderr, "ananta-sim: --networks %u: each network needs 1 to %u VIPs, and --vips is %u\n%s", o->n_networks,
	        NETWORK_VIPS_MAX, o->n_vips, see_help);
	exit(2);
}

// Returns the reason why the imitations cannot run with these options, or NULL.
static const char *find_rival_conflict(const struct sim_options *o)
{
	const uint32_t known = 1u << CHURN_MUX_KILL | 1u << CHURN_MUX_HANG | 1u << CHURN_DIPS | 1u << CHURN_DRAIN |
	                       1u << CHURN_FLAP | 1u << CHURN_ROLL | 1u << CHURN_LATE;
	for (uint32_t i = 0; i < o->n_churn; i++)
		if ((known >> o->churn[i].action & 1) == 0)
			return "--mode: the imitations know only mux-kill, mux-hang, dips, drain, flap, roll and late";
	if (o->n_dips < o->n_vips || o->n_dips > o->n_vips * RIVAL_DIPS_MAX)
		return "--mode: the imitations need 1 to 256 DIPs for each VIP";
	if (o->filters != FILTERS_NONE || o->snat_percent > 0 || o->n_networks > 0 || o->n_reuses > 0)
		return "--mode: the imitations have no --filters, --snat, --networks or --reuse";
	if (o->has_affinity || o->balances_load || o->explain > 0 || o->max_pps > 0)
		return "--mode: the imitations have no --affinity, --balance-load, --explain or --max-pps";
	return NULL;
}

// NULL: the options go together.
static const char *find_conflict(const struct sim_options *o)
{
	if (o->is_ordered && (o->is_ip6 || o->filters != FILTERS_NONE || o->mode != MODE_ANANTA))
		return "--ordered: cannot be combined with --ip6, --filters or --mode";
	if (o->is_ordered && o->n_dips > LIMIT_PRIORITY * o->n_vips)
		return "--ordered: a VIP has more DIPs than there are priorities";
	if (o->mode != MODE_ANANTA && find_rival_conflict(o) != NULL)
		return find_rival_conflict(o);
	if (o->locator_bits > 0 && o->n_networks == 0)
		return "--locators needs --networks";
	if (plan_has(o, CHURN_LOCATORS) && o->locator_bits == 0)
		return "the action locators needs --locators";
	if (plan_has(o, CHURN_MUX_AWAY) && o->snat_percent > 0)
		return "the action mux-away does not go with --snat, because a simulated mux saves no leases";
	for (enum churn_action action = CHURN_POWER; action < CHURN_ACTIONS; action++)
		if (plan_has(o, action) && o->n_hosts < 2)
			return "the actions from power to mux-away need two hosts";
	if (o->filters == FILTERS_NONE)
		return o->is_ip6 ? "--ip6 needs --filters" : o->has_vms ? "--vms needs --filters" : NULL;
	if (o->has_vms && (o->is_ip6 || o->n_networks > 0 || o->explain > 0 || plan_has(o, CHURN_FLOOD)))
		return "--vms does not go with --ip6, --networks, --explain or flood";
	if (o->has_vms)
		return NULL;
	if (o->n_dips != o->n_hosts)
		return "--filters: each host is one DIP, so leave out --dips";
	if (o->n_muxes > o->n_hosts)
		return "--filters: each mux needs a host";
	if (o->snat_percent > 0 || o->n_networks > 0)
		return "--filters: --snat needs --vms, and --networks needs dedicated uplinks";
	if (plan_has(o, CHURN_MIGRATE) || plan_has(o, CHURN_DETACH) || plan_has(o, CHURN_HOST_KILL))
		return "--filters: migrate, detach and host-kill need --vms";
	if (o->explain > 0 || o->max_pps > 0 || plan_has(o, CHURN_FLOOD))
		return "--filters: --explain, --max-pps and flood need dedicated uplinks";
	return NULL;
}

void sim_options_parse(int argc, char **argv, struct sim_options *ret_options)
{
	*ret_options = (struct sim_options){
		.seed = 1,
		.n_muxes = 8,
		.n_hosts = 20,
		.n_routers = 2,
		.n_connections = 20000,
		.udp_percent = 10,
		.out_percent = 20,
		.private_percent = 25,
		.snat_ports = 2048,
		.snat_max_ports = 512,
		.quarantine_s = 30,
		.seconds = 60,
		.lifetime_min_s = 0.5,
		.lifetime_max_s = 25,
		.patience_s = 60,
		.skew_s = 1,
		.uptime_s = 1000,
		.detect_s = 0.3,
		.delay_us = 100,
		.client_delay_us = 5000,
		.jitter_us = 50,
		.worker_delay_us = 1000,
		.drain_s = 3600,
		.max_pins = 262144,
		.follow = UINT32_MAX,
		.churn_text = "none",
		.sabotage = "",
	};
	optind = 0; // a test parses several command lines
	for (int id; (id = getopt_long(argc, argv, "", table, NULL)) != -1;)
		take_option(ret_options, id, optarg);
	if (optind != argc) {
		fprintf(stderr, "ananta-sim: %s: not an option\n%s", argv[optind], see_help);
		exit(2);
	}
	if (ret_options->n_dips == 0)
		ret_options->n_dips = ret_options->filters == FILTERS_NONE || ret_options->has_vms ? 80 : ret_options->n_hosts;
	if (ret_options->n_vips == 0)
		ret_options->n_vips = ret_options->n_dips < 20 ? 1 : ret_options->n_dips / 20;
	check_networks(ret_options);
	const char *conflict = find_conflict(ret_options);
	if (conflict != NULL) {
		fprintf(stderr, "ananta-sim: %s\n%s", conflict, see_help);
		exit(2);
	}
}
