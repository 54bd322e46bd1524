// ananta-mux: reads its configuration, opens the uplink and the tap, starts the worker and its control.
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

#include "common/base/memory.h"
#include "common/dpdk/card/card_numa.h"
#include "common/dpdk/card/card_probe.h"
#include "common/dpdk/card/card_setup.h"
#include "common/dpdk/eal.h"
#include "common/dpdk/node_ports.h"
#include "common/dpdk/uplink/failover_watch.h"
#include "common/io/os/log.h"
#include "common/io/os/pages.h"
#include "common/io/os/program.h"
#include "common/io/node/readiness.h"
#include "common/io/node/reload.h"
#include "common/io/os/system_calls.h"
#include "common/model/objects/spreading.h"
#include "common/bpf/loader/clean_up.h"
#include "common/bpf/loader/kernel_test.h"
#include "mux/bpf/builds.h"
#include "mux/core/path/burst/vectors.h"
#include "mux/core/path/encap_sources.h"
#include "mux/io/control/control.h"
#include "mux/io/heap.h"
#include "mux/io/mux_watchdog.h"

// From the withdrawal of the routes until the worker stops, so that packets that are on their way are still served.
#define LINGER_MS 500
#define ERRAND_TIMEOUT_US 100000
#define FRAME_BUFFERS 1023 // of an uplink that takes large frames: ready for what comes, in a batch, held as fragments

struct program {
	struct mux_config config;
	struct state_dir dir;
	struct shared_uplink *shared;
	struct dpdk_eal eal;
	struct node_ports ports;
	struct netlink *netlink;
	struct routes routes;
	struct workers workers;
	struct addr_handles *handles;
	struct control *control;
	struct failover_watch *failover_watch;
	struct watchdog_process *watchdog; // NULL: off
	uv_loop_t uv;
	struct program_signals signals;
	struct reload reload;
	struct readiness readiness;
	uv_timer_t linger;
	bool is_stopping;
};

static void leave(struct program *p)
{
	reload_stop(&p->reload);
	program_close_signals(&p->signals);
	uv_close((uv_handle_t *)&p->linger, NULL);
	failover_watch_destroy(p->failover_watch);
	control_destroy(p->control);
	session_guard_stop(p->watchdog);
}

static void on_lingered(uv_timer_t *timer)
{
	leave(timer->data);
}

static void on_drained(void *user)
{
	struct program *p = user;
	control_withdraw(p->control);
	uv_timer_start(&p->linger, on_lingered, LINGER_MS, 0);
}

// The first one drains, the second one ends it at once.
static void on_signal(uv_signal_t *handle, int number)
{
	struct program *p = handle->data;
	if (p->is_stopping) {
		log_warn("stopping", "signal=%d text=\"stopping immediately after a second signal\"", number);
		control_withdraw(p->control);
		leave(p);
		return;
	}
	p->is_stopping = true;
	readiness_stop(&p->readiness);
	log_info("stopping", "signal=%d drain_ms=%u linger_ms=%d", number, p->config.drain_on_stop_ms, LINGER_MS);
	control_drain(p->control, p->config.drain_on_stop_ms, on_drained, p);
}

// Several workers need an uplink with as many queues, which a packet socket is not. "auto" may fall back to one.
static bool uses_frames(const struct mux_config *c)
{
	return c->n_workers == 1 && c->node.uplink_interface[0] != '\0' &&
	       (c->node.uplink_is_auto || strcmp(c->node.uplink_driver, "af_packet") == 0);
}

static int start_dpdk(struct program *p, struct error *err)
{
	struct dpdk_eal_config eal = {
		.program = "ananta-mux", .node = &p->config.node, .n_workers = p->config.n_workers, .n_ports_max = 2
	};
	card_choose_driver(&p->config.node, p->config.n_workers);
	if (uses_frames(&p->config))
		eal.n_frame_buffers = FRAME_BUFFERS;
	int code = dpdk_eal_start(&eal, &p->eal, err);
	if (code == 0)
		code = node_ports_open(&p->ports, &p->config.node, (uint16_t)p->config.n_workers, &p->eal, err);
	return code;
}

// Without it packets leave one by one.
static void take_tunnels(struct program *p)
{
	struct error err;
	if (p->ports.uplink_frames != NULL && node_ports_take_tunnels(&p->ports, p->netlink, &err) != 0)
		log_info("uplink-cuts", "text=\"large TCP frames are segmented in software: %s\"", err.text);
}

static enum mux_vectors choose_vectors(enum mux_vectors wanted)
{
	const enum mux_vectors chosen = vectors_choose(wanted);
	if (chosen == wanted)
		log_info("vectors", "chosen=%s", vectors_name(chosen));
	else
		log_warn("vectors", "chosen=%s text=\"%s %s\"", vectors_name(chosen), vectors_name(wanted),
		         vectors_can_run(wanted) ? "failed its self-test" : "is not available on this CPU");
	return chosen;
}

static struct mux_settings settings_of(const struct program *p)
{
	const struct node_config *node = &p->config.node;
	struct mux_settings settings = {
		.mac = p->ports.uplink.mac, .handles = p->handles, .mtu = node->mtu, .oversized = p->config.oversized
	};
	const struct ip_prefix *address = node_config_address(node, false);
	const struct ip_prefix *address6 = node_config_address(node, true);
	settings.address = address != NULL ? ip_addr_to_v4(&address->addr) : 0;
	settings.has_address6 = address6 != NULL;
	if (address6 != NULL)
		memcpy(settings.address6, address6->addr.bytes, sizeof settings.address6);
	struct node_info info = node_config_info(node);
	const uint8_t ttl = spreading_add_sources(&info) ? ENCAP_TTL_MAX : ENCAP_TTL;
	encap_sources_init(&settings.encap_sources, info.encap_sources, info.n_encap_sources, settings.address, ttl);
	settings.vectors = choose_vectors(p->config.vectors);
	return settings;
}

_Static_assert(NODE_GATEWAYS_MAX + BGP_PEERS_MAX <= MUX_PEERS_MAX && NODE_MANAGERS_MAX <= MUX_PEERS_MAX,
               "room for all");

static void name_peers(const struct mux_config *config, struct mux_worker *w)
{
	uint16_t port;
	w->routers.n = w->managers.n = 0;
	for (uint32_t i = 0; i < config->node.n_gateways; i++)
		w->routers.addrs[w->routers.n++] = config->node.gateways[i];
	for (uint32_t i = 0; i < config->bgp.bgp.n_peers; i++)
		w->routers.addrs[w->routers.n++] = config->bgp.bgp.peers[i].address;
	for (uint32_t i = 0; i < config->node.n_managers; i++)
		w->managers.n +=
			ip_endpoint_parse(config->node.managers[i], &w->managers.addrs[w->managers.n], &port, NULL) == 0;
}

// The machine has other work, so the worker takes CPU time and memory only as it needs them.
static void share_machine(struct loop *l)
{
	l->poller.idling.never_yields = true;
	pages_trim(l->worker.vips, sizeof *l->worker.vips);
	pages_trim(l->side.memory, fragments_memory_bytes(SIDE_DATAGRAMS));
	pages_trim(l->pins.sets, l->n_pin_bytes);
}

static void connect_watchdog(struct program *p)
{
	struct watchdog_page *page = watchdog_process_page(p->watchdog);
	struct bgp_book *book = session_guard_begin(p->watchdog, &p->config.node, &p->config.bgp);
	if (p->ports.links != NULL)
		link_ports_record_bgp(p->ports.links, book);
	else
		p->workers.bgp_book = book;
	page->n_workers = p->workers.n;
	for (uint32_t i = 0; i < p->workers.n; i++)
		p->workers.loops[i]->iterations = &page->threads[WATCHDOG_WORKER + i];
}

static int start_workers(struct program *p, struct error *err)
{
	const struct node_config *node = &p->config.node;
	const struct mux_settings settings = settings_of(p);
	const struct workers_config config = {
		.uplink = &p->ports.uplink,
		.uplink_frames = p->ports.uplink_frames,
		.tap = &p->ports.tap,
		.n = p->config.n_workers,
		.skips_sent = p->ports.uplink_frames == NULL && p->ports.uplink.driver == DPDK_AF_PACKET,
		.loop = { .settings = &settings, .max_pins = p->config.max_pins, .max_pps = p->config.max_pps },
	};
	int code = workers_init(&p->workers, &config, err);
	for (uint16_t i = 0; code == 0 && i < p->workers.n; i++)
		code = link_ports_watch(p->ports.links, &p->workers.loops[i]->poller, i, err);
	if (code != 0)
		return code;
	for (uint32_t i = 0; i < p->workers.n; i++) {
		name_peers(&p->config, &p->workers.loops[i]->worker);
		p->workers.loops[i]->poller.is_busy_polling = node->uplink_busy_poll;
		if (node->uplink_is_shared)
			share_machine(p->workers.loops[i]);
	}
	if (p->watchdog != NULL)
		connect_watchdog(p);
	for (uint32_t i = 0; i < node->n_gateways; i++)
		workers_add_gateway(&p->workers, &node->gateways[i]);
	if (node->uplink_is_shared)
		shared_uplink_route(&p->workers.loops[0]->worker.neighbors, &p->workers.loops[0]->worker.neighbors6);
	else
		workers_watch_gateways(&p->workers);
	if (p->shared != NULL)
		code = workers_use_cache(&p->workers, shared_uplink_cache(p->shared), err);
	return code != 0 ? code : workers_start(&p->workers, p->eal.workers, err);
}

static int start_watches(struct program *p, struct error *err)
{
	const struct uplink_parts uplink = {
		.node = &p->config.node,
		.ports = &p->ports,
		.troubles = control_troubles(p->control),
		.filler = control_uplink_filler(p->control),
		.rcu = &p->workers.rcu,
	};
	const int code = failover_watch_create(&p->uv, &uplink, &p->failover_watch, err);
	return code != 0 || p->watchdog == NULL ? code : watchdog_process_start(p->watchdog, &p->uv, err);
}

static int start(struct program *p, struct error *err)
{
	const struct mux_config *c = &p->config;
	int code = c->state_dir[0] != '\0' ? state_dir_open(&p->dir, c->state_dir, err) : 0;
	if (code == 0)
		code = bgp_config_use(&c->bgp, &c->node, &c->routes, err);
	if (code == 0)
		code = shared_uplink_create(&p->config.node, ROLE_MUX, &mux_filters, p->config.max_pins, &p->shared, err);
	if (code == 0)
		code = start_dpdk(p, err);
	if (code == 0)
		code = netlink_open(&p->netlink, err);
	if (code == 0)
		take_tunnels(p);
	if (code == 0)
		code = routes_init(&p->routes, p->netlink, &c->routes, err);
	if (code == 0 && c->watchdog_ms > 0)
		code = watchdog_process_create(&mux_watchdog, c->node.name, c->watchdog_ms, &p->watchdog, err);
	if (code == 0 && (p->handles = addr_handles_create()) == NULL)
		code = error_set(err, ERR_NO_MEMORY, "out of memory");
	if (code == 0)
		code = start_workers(p, err);
	struct control_parts parts = {
		.config = c, .handles = p->handles, .routes = &p->routes, .workers = &p->workers, .shared = p->shared
	};
	parts.link_gateways = link_ports_gateways(p->ports.links);
	if (p->dir.lock_fd >= 0)
		parts.dir = &p->dir;
	if (code == 0)
		code = control_create(&p->uv, &parts, &p->control, err);
	if (code == 0 && start_watches(p, err) != 0) {
		failover_watch_destroy(p->failover_watch);
		control_destroy(p->control);
		code = err->code;
	}
	return code;
}

static void stop(struct program *p)
{
	routes_fini(&p->routes);
	netlink_close(p->netlink);
	workers_stop(&p->workers);
	workers_fini(&p->workers);
	watchdog_process_destroy(p->watchdog);
	node_ports_close(&p->ports);
	dpdk_eal_stop(&p->eal);
	shared_uplink_destroy(p->shared);
	addr_handles_destroy(p->handles);
	state_dir_close(&p->dir);
}

static int reload_peers(json_t *running, json_t *fresh, void *user, struct error *err)
{
	struct program *p = user;
	const int code = bgp_config_reload(&p->config.bgp, &p->config.node, &p->config.routes, running, fresh, err);
	session_guard_set_peers(p->watchdog, &p->config.bgp);
	return code;
}

static void rename_peers(void *user)
{
	struct program *p = user;
	name_peers(&p->config, &p->workers.loops[0]->worker);
}

// The first worker takes the node's own traffic, and protects that of routers from floods.
static void on_reloaded(void *user)
{
	struct program *p = user;
	if (!dpdk_errands_run(&p->workers.errands, &p->workers.loops[0]->poller, ERRAND_TIMEOUT_US, rename_peers, p))
		log_warn("reload-incomplete", "text=\"the worker is busy: reload again to protect new BGP peers from floods\"");
}

static int run(struct program *p, const char *path)
{
	struct error err = { 0 };
	if (system_calls_check(&err) != 0)
		return program_fail("ananta-mux", err.code, &err);
	reload_init(&p->reload, path);
	signal(SIGPIPE, SIG_IGN); // a peer that goes away is an error of its connection, not the end of the program
	heap_configure();
	card_numa_place("", &p->config.node, p->config.n_workers);
	program_init_loop(&p->uv);
	p->dir.lock_fd = -1;
	p->routes.tun_fd = -1; // stop() finds what start() did not get to
	int code = start(p, &err);
	int status = code == 0 ? EXIT_SUCCESS : program_fail("ananta-mux", code, &err);
	if (code == 0) {
		heap_use_hugepages(); // after the large arrays of which a small site uses little
		program_watch_signals(&p->signals, &p->uv, on_signal, p);
		uv_timer_init(&p->uv, &p->linger);
		p->linger.data = p;
		reload_start(&p->reload, &p->uv, &(struct reload_hooks){ reload_peers, on_reloaded, p });
		log_info("started", "mux=%s version=%s", p->config.node.name, ANANTA_VERSION);
		readiness_start(&p->readiness, &p->uv, control_check_start, p->control);
	} else {
		watchdog_process_stop(p->watchdog);
	}
	uv_run(&p->uv, UV_RUN_DEFAULT);
	uv_loop_close(&p->uv);
	stop(p);
	reload_fini(&p->reload);
	if (code == 0)
		log_info("stopped", "mux=%s", p->config.node.name);
	return status;
}

int main(int argc, char **argv)
{
	static struct program p;
	enum { PRINT_BIRD, PROBE, CLEAN_UP, RELEASE, TEST_KERNEL, PLAN_NICS, TAKE_NICS, RETURN_NICS, N_FLAGS };
	static struct program_flag flags[N_FLAGS] = {
		[PRINT_BIRD] = BGP_PRINT_FLAG, [PROBE] = CARD_PROBE_FLAG,        [CLEAN_UP] = CLEAN_UP_FLAG,
		[RELEASE] = RELEASE_FLAG,      [TEST_KERNEL] = KERNEL_TEST_FLAG, [PLAN_NICS] = CARD_PLAN_FLAG,
		[TAKE_NICS] = CARD_TAKE_FLAG,  [RETURN_NICS] = CARD_RETURN_FLAG,
	};
	struct program_options o;
	struct error err = { 0 };
	int status;
	if (argc == 2 && strcmp(argv[1], WATCHDOG_ARGUMENT) == 0)
		return mux_watchdog_main();
	if (!program_parse_options(
			argc, argv, "ananta-mux",
			"Ananta's load balancer: announces VIPs by BGP, and tunnels their packets to the backends.", flags, N_FLAGS,
			&o, &status))
		return status;
	if (flags[CLEAN_UP].given != NULL)
		return clean_up("ananta-mux", ROLE_MUX, o.config);
	if (flags[RELEASE].given != NULL)
		return clean_up_release("ananta-mux", ROLE_MUX);
	if (flags[TEST_KERNEL].given != NULL)
		return kernel_test_run(&mux_filters);
	if (card_setup_run(&flags[PLAN_NICS], "ananta-mux", &status))
		return status;
	if (flags[PROBE].given != NULL)
		return card_probe(flags[PROBE].given, "ananta-mux", MUX_WORKERS_MAX);
	const bool prints_bird = flags[PRINT_BIRD].given != NULL;
	int code = mux_config_read(o.config, &p.config, &err);
	if (code == 0 && o.checks_only && bgp_config_verify(&p.config.bgp, &p.config.node, &p.config.routes, &err) != 0)
		code = error_prefix(&err, "%s: ", o.config);
	if (code == 0 && prints_bird)
		code = bgp_config_print(&p.config.bgp, &p.config.node, &p.config.routes, &err);
	if (code != 0) {
		fprintf(stderr, "%sananta-mux: %s\n", log_priority(LOG_ERROR), err.text);
		return o.checks_only ? EXIT_FAILURE : PROGRAM_EXIT_CONFIG;
	}
	if (o.checks_only) {
		status = program_check_credentials("ananta-mux", p.config.node.tls_dir, IDENTITY_MUX, p.config.node.name);
		return status == EXIT_SUCCESS && o.reloads ? reload_request("ananta-mux", o.config) : status;
	}
	return prints_bird ? EXIT_SUCCESS : run(&p, o.config);
}
