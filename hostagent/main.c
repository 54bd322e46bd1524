// ananta-agent: reads its configuration, takes over the flows that are there, starts the data plane and its control.
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <uv.h>

#include "common/dpdk/card/card_numa.h"
#include "common/dpdk/card/card_probe.h"
#include "common/dpdk/card/card_setup.h"
#include "common/io/os/clock.h"
#include "common/io/netlink/link_local.h"
#include "common/io/os/log.h"
#include "common/io/os/pages.h"
#include "common/io/os/program.h"
#include "common/io/node/readiness.h"
#include "common/io/node/reload.h"
#include "common/io/os/system_calls.h"
#include "common/bpf/loader/clean_up.h"
#include "common/bpf/loader/kernel_test.h"
#include "hostagent/bpf/builds.h"
#include "hostagent/dpdk/flow_growth.h"
#include "hostagent/io/agent_watchdog.h"
#include "hostagent/io/connection_log/connection_log.h"
#include "hostagent/io/control/control.h"
#include "hostagent/io/flows/flow_files.h"
#include "hostagent/io/loader/steered.h"

_Static_assert(AGENT_WORKERS_MAX <= WATCHDOG_WORKERS_MAX, "the watchdog sees every worker");

struct program {
	struct agent_file_config config;
	struct state_dir dir;
	struct shared_uplink *shared;
	struct addr_handles *handles;
	struct flow_files flows;
	struct snat *snats[AGENT_WORKERS_MAX];
	struct data_plane *dp;
	struct control *control;
	struct failover_watch *failover_watch;
	struct watchdog_process *watchdog; // NULL: off
	uv_loop_t loop;
	struct program_signals signals;
	struct reload reload;
	struct readiness readiness;
};

static void on_signal(uv_signal_t *handle, int number)
{
	struct program *p = handle->data;
	log_info("stopping", "signal=%d", number);
	session_guard_stop(p->watchdog); // the last save may take long, and the service manager limits a stop
	readiness_stop(&p->readiness);
	reload_stop(&p->reload);
	program_close_signals(&p->signals);
	failover_watch_destroy(p->failover_watch);
	control_destroy(p->control);
	connection_log_stop(p->config.connection_log);
}

// The clock of the flows' ages: it goes on while no agent runs.
static struct mono_time boot_time(void)
{
	return mono_from_us(clock_us(CLOCK_BOOTTIME));
}

static int open_flows(struct program *p, struct error *err)
{
	const struct agent_file_config *c = &p->config;
	const struct flow_file_config config = {
		.dir = &p->dir,
		.host = c->node.name,
		.capacity = c->max_flows,
		.handles = p->handles,
		.now = boot_time(),
		.keeps_holes = c->node.uplink_is_shared && c->n_workers == 1,
	};
	const int code = flow_files_open(&p->flows, &config, c->n_workers, err);
	if (code == 0 && c->node.uplink_is_shared && flow_files_is_single(&p->flows))
		flow_growth_begin(&p->flows.tables.of[HOST_SHARD]);
	return code;
}

// Requests are numbered from the wall clock's microseconds on, so that their numbers rise over restarts. The numbers of two shards lie far
// apart, so that the managers never take the request of a DIP that has changed its shard for a repetition.
static int create_snat(struct program *p, uint32_t shard, struct error *err)
{
	const uint64_t first_seq = clock_us(CLOCK_REALTIME) + ((uint64_t)shard << 56);
	struct snat_limits limits = snat_limits_default(p->config.max_flows);
	uint64_t seed;
	if (getrandom(&seed, sizeof seed, 0) != sizeof seed)
		return error_set(err, ERR_IO, "cannot get random numbers from the kernel");
	const int code = snat_create(&limits, seed, first_seq, boot_time(), &p->snats[shard], err);
	if (code == 0 && p->config.node.uplink_is_shared)
		pages_trim(p->snats[shard], snat_bytes(&limits));
	return code;
}

static int start_data_plane(struct program *p, struct error *err)
{
	const struct agent_file_config *c = &p->config;
	struct data_plane_config config = {
		.node = &c->node,
		.max_vms = c->max_vms,
		.n_workers = p->flows.tables.n_shards,
		.mss = c->mss,
		.max_dip_flows = c->max_dip_flows,
		.max_dip_evictable = c->max_dip_evictable,
		.proxy_arp = c->proxy_arp,
		.proxies_members = c->proxies_members,
		.probe_address = c->probe_address,
		.probe_address6 = c->probe_address6,
		.cache = shared_uplink_cache(p->shared),
		.vm_filter = { shared_uplink_vm_filter(p->shared), shared_uplink_is_bypassed },
		.before_ports = shared_uplink_fetch_reports,
		.user = p->shared,
	};
	for (uint32_t i = 0; i < config.n_workers; i++)
		config.shards[i] = (struct shard_memory){ p->flows.tables.of[i], p->flows.files[i].is_restored, p->snats[i] };
	if (c->node.uplink_is_shared) // on other uplinks, the worker also watches the gateways
		config.idle_sleep_us = watchdog_longest_sleep_us(c->watchdog_ms);
	if (p->watchdog != NULL) {
		struct watchdog_page *page = watchdog_process_page(p->watchdog);
		page->n_workers = config.n_workers;
		config.iterations = &page->threads[WATCHDOG_WORKER];
		config.bgp_book = p->config.bgp_book = session_guard_begin(p->watchdog, &c->node, &c->bgp);
	}
	steered_restore_flows(shared_uplink_steering(p->shared), &c->node, &config.shards[HOST_SHARD].flows);
	card_choose_driver(&p->config.node, 1);
	return data_plane_start(&config, &p->dp, err);
}

// systemd names the directory of the unit's LogsDirectory in this variable.
static int create_connection_log(struct program *p, struct error *err)
{
	struct agent_file_config *c = &p->config;
	const char *dir = getenv("LOGS_DIRECTORY");
	const struct log_files_config config = { .host = c->node.name,
		                                     .dir = dir != nullptr ? dir : "/var/log/ananta-agent",
		                                     .max_mb = c->log_max_mb,
		                                     .max_days = c->log_max_days };
	c->connection_log = connection_log_create(&p->loop, p->dp, &config);
	return c->connection_log != nullptr ? 0 : error_set(err, ERR_NO_MEMORY, "out of memory for the connection log");
}

static int start(struct program *p, struct error *err)
{
	p->handles = addr_handles_create();
	if (p->handles == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory for the names of addresses");
	if (!p->config.has_probe_address)
		p->config.probe_address = link_local_choose(LINK_LOCAL_PROBES, p->config.node.tap);
	int code = state_dir_open(&p->dir, p->config.state_dir, err);
	if (code == 0)
		state_dir_warn_of_disk(&p->dir);
	if (code == 0)
		code = open_flows(p, err);
	for (uint32_t i = 0; code == 0 && i < p->flows.tables.n_shards; i++)
		code = create_snat(p, i, err);
	if (code == 0)
		code =
			shared_uplink_create(&p->config.node, ROLE_AGENT, &agent_filters, p->config.max_dip_flows, &p->shared, err);
	if (code == 0 && p->config.watchdog_ms > 0)
		code = watchdog_process_create(&agent_watchdog, p->config.node.name, p->config.watchdog_ms, &p->watchdog, err);
	if (code == 0)
		code = start_data_plane(p, err);
	if (code == 0)
		code = create_connection_log(p, err);
	if (code == 0)
		code = control_create(&p->loop, &p->config, &p->flows, p->dp, p->shared, p->handles, &p->control, err);
	if (code != 0)
		return code;
	struct uplink_parts uplink = data_plane_uplink(p->dp);
	uplink.node = &p->config.node;
	uplink.troubles = control_troubles(p->control);
	uplink.filler = control_uplink_filler(p->control);
	code = failover_watch_create(&p->loop, &uplink, &p->failover_watch, err);
	if (code == 0 && p->watchdog != NULL)
		code = watchdog_process_start(p->watchdog, &p->loop, err);
	if (code != 0) {
		watchdog_process_stop(p->watchdog);
		failover_watch_destroy(p->failover_watch);
		control_destroy(p->control);
	}
	return code;
}

// A VM's vhost-user card takes ten descriptors or more, and systemd gives 1,024 at first.
static void raise_descriptor_limit(void)
{
	struct rlimit limit;
	if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
		return;
	limit.rlim_cur = limit.rlim_max;
	(void)setrlimit(RLIMIT_NOFILE, &limit);
}

static int reload_peers(json_t *running, json_t *fresh, void *user, struct error *err)
{
	struct program *p = user;
	const int code = bgp_config_reload(&p->config.bgp, &p->config.node, &p->config.routes, running, fresh, err);
	session_guard_set_peers(p->watchdog, &p->config.bgp);
	return code;
}

static int run(struct program *p, const char *path)
{
	struct error err = { 0 };
	if (system_calls_check(&err) != 0)
		return program_fail("ananta-agent", err.code, &err);
	reload_init(&p->reload, path);
	p->dir.lock_fd = -1;
	raise_descriptor_limit();
	card_numa_place("", &p->config.node, p->config.n_workers);
	program_init_loop(&p->loop);
	signal(SIGPIPE, SIG_IGN); // a peer that goes away is an error of its connection, not the end of the program
	program_watch_signals(&p->signals, &p->loop, on_signal, p); // one that comes early is kept until the loop runs
	int code = start(p, &err);
	int status = code == 0 ? EXIT_SUCCESS : program_fail("ananta-agent", code, &err);
	if (code == 0) {
		reload_start(&p->reload, &p->loop, &(struct reload_hooks){ .apply = reload_peers, .user = p });
		log_info("started", "host=%s version=%s", p->config.node.name, ANANTA_VERSION);
		readiness_start(&p->readiness, &p->loop, control_check_start, p->control);
	} else {
		program_close_signals(&p->signals);
		connection_log_stop(p->config.connection_log);
	}
	uv_run(&p->loop, UV_RUN_DEFAULT);
	uv_loop_close(&p->loop);
	data_plane_stop(p->dp);
	connection_log_destroy(p->config.connection_log);
	watchdog_process_destroy(p->watchdog);
	for (uint32_t i = 0; i < AGENT_WORKERS_MAX; i++)
		snat_destroy(p->snats[i]);
	flow_files_close(&p->flows);
	shared_uplink_destroy(p->shared);
	addr_handles_destroy(p->handles);
	state_dir_close(&p->dir);
	reload_fini(&p->reload);
	if (code == 0)
		log_info("stopped", "host=%s", p->config.node.name);
	return status;
}

int main(int argc, char **argv)
{
	static struct program p;
	struct program_options o;
	struct error err = { 0 };
	int status;
	enum { PRINT_BIRD, PROBE, CLEAN_UP, RELEASE, TEST_KERNEL, PLAN_NICS, TAKE_NICS, RETURN_NICS, N_FLAGS };
	static struct program_flag flags[N_FLAGS] = {
		[PRINT_BIRD] = BGP_PRINT_FLAG, [PROBE] = CARD_PROBE_FLAG,        [CLEAN_UP] = CLEAN_UP_FLAG,
		[RELEASE] = RELEASE_FLAG,      [TEST_KERNEL] = KERNEL_TEST_FLAG, [PLAN_NICS] = CARD_PLAN_FLAG,
		[TAKE_NICS] = CARD_TAKE_FLAG,  [RETURN_NICS] = CARD_RETURN_FLAG,
	};
	if (argc == 2 && strcmp(argv[1], WATCHDOG_ARGUMENT) == 0)
		return agent_watchdog_main();
	if (!program_parse_options(
			argc, argv, "ananta-agent",
			"Ananta's host agent: connects VMs to the uplink, and translates and filters their traffic.", flags,
			N_FLAGS, &o, &status))
		return status;
	if (flags[CLEAN_UP].given != NULL)
		return clean_up("ananta-agent", ROLE_AGENT, o.config);
	if (flags[RELEASE].given != NULL)
		return clean_up_release("ananta-agent", ROLE_AGENT);
	if (flags[TEST_KERNEL].given != NULL)
		return kernel_test_run(&agent_filters);
	if (card_setup_run(&flags[PLAN_NICS], "ananta-agent", &status))
		return status;
	if (flags[PROBE].given != NULL)
		return card_probe(flags[PROBE].given, "ananta-agent", AGENT_WORKERS_MAX);
	int code = agent_file_config_read(o.config, &p.config, &err);
	if (code == 0 && o.checks_only && bgp_config_verify(&p.config.bgp, &p.config.node, &p.config.routes, &err) != 0)
		code = error_prefix(&err, "%s: ", o.config);
	if (code == 0 && flags[PRINT_BIRD].given != NULL)
		code = bgp_config_print(&p.config.bgp, &p.config.node, &p.config.routes, &err);
	if (code != 0) {
		fprintf(stderr, "%sananta-agent: %s\n", log_priority(LOG_ERROR), err.text);
		return o.checks_only ? EXIT_FAILURE : PROGRAM_EXIT_CONFIG;
	}
	if (o.checks_only) {
		status = program_check_credentials("ananta-agent", p.config.node.tls_dir, IDENTITY_AGENT, p.config.node.name);
		return status == EXIT_SUCCESS && o.reloads ? reload_request("ananta-agent", o.config) : status;
	}
	return flags[PRINT_BIRD].given != NULL ? EXIT_SUCCESS : run(&p, o.config);
}
