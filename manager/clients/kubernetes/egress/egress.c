#include "manager/clients/kubernetes/egress/egress.h"

#include <signal.h>
#include <stdcountof.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "common/io/netlink/netlink_listeners.h"
#include "common/io/os/program.h"
#include "manager/clients/kubernetes/egress/intake.h"
#include "manager/clients/kubernetes/egress/options.h"
#include "manager/clients/kubernetes/egress/table.h"

enum {
	CHECK_MS = 1000,
	END_WAIT_MS = 60000,
	GATHER_MS = 10, // changes within this time share a write
	REST_FACTOR = 4, // a pass is followed by a rest this many times as long, up to CHECK_MS
	WATCH_S = 30, // longer than the controller's, since every node has these watches
};

static const struct {
	const char *kind;
	const char *path;
} collections[EGRESS_KINDS] = {
	[EGRESS_SERVICES] = { "Service", "/api/v1/services" },
	[EGRESS_SLICES] = { "EndpointSlice",
	                    "/apis/discovery.k8s.io/v1/endpointslices?labelSelector=%21service.kubernetes.io%2Fheadless" },
	[EGRESS_NODES] = { "Node", "/api/v1/nodes" },
	[EGRESS_PODS] = { "Pod", "/api/v1/pods" },
};

struct feed {
	struct egress *egress;
	enum egress_kind kind;
	const char *namespace; // NULL: all
	bool was_listed;
	char path[128 + KUBE_NAME_BYTES];
	struct kube_mirror *mirror;
};

struct egress {
	uv_loop_t loop;
	uv_timer_t timer;
	struct program_signals signals;
	struct kube_monitor monitor;
	struct kube_client *client;
	uint32_t n_feeds;
	struct feed feeds[EGRESS_PODS + KUBE_EGRESS_NAMESPACES_MAX]; // by kind, but pods may have one for each namespace
	struct egress_facts facts;
	struct egress_redirects redirects; // as configured
	struct egress_table table;
	struct error trouble; // of the last pass
	uint64_t rests_until_ms;
	uint32_t n_contested;
	uint64_t n_writes;
	uint64_t n_repairs;
	uint64_t n_failures;
};

// ---- the table ----

// Writes the table without the redirects. A kernel whose nftables lack NAT must still get the other rules, and the pod
// must become ready.
static int give_up_redirects(struct egress *e, struct egress_plan *plan, struct error *err)
{
	const struct error refusal = *err;
	*err = (struct error){};
	plan->redirects.n = 0;
	TRY(egress_table_write(&e->table, plan, err));
	e->redirects.n = 0;
	log_warn("redirects-failed", "text=\"%s\"", refusal.text);
	return 0;
}

static int write_table(struct egress *e, struct egress_plan *plan, bool is_repair, struct error *err)
{
	int code = egress_table_write(&e->table, plan, err);
	if (code != 0 && plan->redirects.n > 0)
		code = give_up_redirects(e, plan, err);
	if (code != 0)
		return code;
	e->n_writes++;
	e->n_repairs += is_repair;
	log_event(is_repair ? LOG_WARN : LOG_INFO, is_repair ? "egress-repaired" : "egress-written",
	          "addresses=%u contested=%u exempt=%u", e->table.plan.n_rules, e->n_contested, e->table.plan.n_exempt);
	return 0;
}

static struct egress_redirects find_redirects(const struct egress *e)
{
	struct egress_redirects chosen = {};
	struct listeners all = {};
	if (e->redirects.n > 0 && netlink_list_listeners(&all, &(struct error){}) == 0)
		chosen = egress_redirects_choose(&e->facts, &e->redirects, &all);
	memory_free(all.items);
	return chosen;
}

static int reconcile_table(struct egress *e, struct error *err)
{
	const char *node = e->facts.config.node;
	if (!e->table.is_written && egress_facts_lookup(&e->facts, EGRESS_NODES, "", node) == nullptr)
		return error_set(err, ERR_NOT_FOUND, "the cluster has no Node \"%s\" with an address; check --node", node);
	const bool is_intact = egress_table_is_intact(&e->table);
	const struct egress_redirects redirects = find_redirects(e);
	if (is_intact && !e->facts.has_changed && egress_redirects_equal(&redirects, &e->table.plan.redirects))
		return 0;
	SCOPED(egress_plan_fini) struct egress_plan plan = {};
	if (egress_plan_make(&e->facts, &plan) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	plan.redirects = redirects;
	e->n_contested = plan.n_contested;
	int code = 0;
	if (!is_intact || !egress_plan_equal(&plan, &e->table.plan))
		code = write_table(e, &plan, e->table.is_written && !is_intact, err);
	e->facts.has_changed = code != 0;
	return code;
}

// Returns true once every collection has been listed. Until then, the kernel's rules must stay as they are.
static bool has_all_lists(const struct egress *e)
{
	for (uint32_t i = 0; i < e->n_feeds; i++)
		if (!e->feeds[i].was_listed)
			return false;
	return true;
}

static void on_timer(uv_timer_t *timer)
{
	struct egress *e = timer->data;
	struct error err = {};
	const uint64_t start_ms = uv_now(&e->loop);
	const bool has_failed = has_all_lists(e) && reconcile_table(e, &err) != 0;
	if (has_failed && strcmp(err.text, e->trouble.text) != 0)
		log_error("egress-failed", "text=\"%s\"", err.text);
	e->n_failures += has_failed;
	e->trouble = err;
	uv_update_time(&e->loop);
	e->rests_until_ms = uv_now(&e->loop) + (has_failed ? CHECK_MS : REST_FACTOR * (uv_now(&e->loop) - start_ms));
	uv_timer_start(timer, on_timer, CHECK_MS, 0);
}

static void schedule_early_pass(struct egress *e)
{
	const uint64_t now_ms = uv_now(&e->loop);
	const uint64_t wait_ms = e->rests_until_ms > now_ms + GATHER_MS ? e->rests_until_ms - now_ms : GATHER_MS;
	if (e->facts.has_changed && wait_ms < uv_timer_get_due_in(&e->timer))
		uv_timer_start(&e->timer, on_timer, wait_ms, 0);
}

// ---- the mirrors ----

static int on_event(json_t *object, bool is_deleted, void *user)
{
	const struct feed *f = user;
	struct egress *e = f->egress;
	struct error err;
	const int code = is_deleted ? egress_intake_remove(&e->facts, f->kind, object, &err)
	                            : egress_intake_put(&e->facts, f->kind, object, &e->table.plan, &err);
	if (code == ERR_MALFORMED)
		log_warn("egress-unreadable", "text=\"%s\"", err.text);
	schedule_early_pass(e);
	return code;
}

static void on_begin(void *user)
{
	const struct feed *f = user;
	egress_facts_begin_list(&f->egress->facts, f->kind, f->namespace);
}

static int on_item(json_t *object, void *user)
{
	return on_event(object, false, user);
}

static void on_end(void *user)
{
	struct feed *f = user;
	f->was_listed = true;
	egress_facts_end_list(&f->egress->facts, f->kind, f->namespace);
	schedule_early_pass(f->egress);
}

// Does nothing, because the objects of an incomplete list are still valid, and the other objects stay.
static void on_abort(void *user)
{
}

static int start_feed(struct egress *e, enum egress_kind kind, const char *namespace, struct error *err)
{
	struct feed *f = &e->feeds[e->n_feeds++];
	*f = (struct feed){ .egress = e, .kind = kind, .namespace = namespace };
	text_copy(f->path, sizeof f->path, collections[kind].path);
	if (namespace != nullptr)
		text_format(f->path, sizeof f->path, "/api/v1/namespaces/%s/pods", namespace);
	const size_t n = strlen(f->path);
	if (kind == EGRESS_PODS)
		text_format(f->path + n, sizeof f->path - n, "?fieldSelector=spec.nodeName%%3D%s", e->facts.config.node);
	const struct kube_mirror_config config = { .path = f->path,
		                                       .kind = collections[kind].kind,
		                                       .watch_s = WATCH_S,
		                                       .on_begin = on_begin,
		                                       .on_item = on_item,
		                                       .on_end = on_end,
		                                       .on_abort = on_abort,
		                                       .on_event = on_event,
		                                       .user = f };
	f->mirror = kube_mirror_create(e->client, &config);
	return f->mirror != nullptr ? 0 : error_set(err, ERR_NO_MEMORY, "out of memory");
}

// ---- health and metrics ----

// Returns the reason why the pod is not ready, or NULL. An outage of the API server leaves the pod ready, since the
// rules still work.
static const char *find_unreadiness(void *user)
{
	const struct egress *e = user;
	if (e->trouble.code != ERR_OK)
		return e->trouble.text;
	if (e->table.is_written)
		return nullptr;
	for (uint32_t i = 0; i < e->n_feeds; i++)
		if (kube_mirror_trouble(e->feeds[i].mirror)[0] != '\0')
			return kube_mirror_trouble(e->feeds[i].mirror);
	return "the first lists from the API server are not complete yet";
}

static void add_samples(struct metrics *page, void *user)
{
	const struct egress *e = user;
	bool is_in_sync = find_unreadiness(user) == nullptr && !e->facts.has_changed;
	for (uint32_t i = 0; i < e->n_feeds; i++) {
		is_in_sync &= kube_mirror_is_current(e->feeds[i].mirror);
		if (i < EGRESS_KINDS) // a series has one sample
			kube_monitor_add_mirror(page, e->feeds[i].mirror, collections[i].kind);
	}
	const struct kube_sample rows[] = {
		{ "egress_in_sync", is_in_sync, "1 if the node's rules reflect the current state of the cluster." },
		{ "egress_addresses", e->table.plan.n_rules, "Pod addresses that are translated." },
		{ "egress_contested_addresses", e->n_contested, "Pod addresses that several Services want to translate." },
		{ "egress_closed_ports", e->table.plan.n_closed,
		  "UDP ports that are refused because no local pod serves them." },
		{ "egress_writes_total", e->n_writes, "Replacements of the nftables table." },
		{ "egress_repairs_total", e->n_repairs, "Replacements because something else had changed the table." },
		{ "egress_failures_total", e->n_failures, "Failed attempts to update the table." },
	};
	kube_monitor_add(page, rows, countof(rows));
	kube_monitor_add_client(page, e->client);
}

// ---- the program ----

static void on_signal(uv_signal_t *handle, int number)
{
	log_info("stopping", "signal=%d", number);
	uv_stop(handle->loop);
}

static int serve_until_signal(struct egress *e, const struct egress_options *o, struct error *err)
{
	struct kube_access access;
	TRY(kube_access_load(o->kubeconfig, o->context, &access, err));
	TRY(kube_client_create(&e->loop, &access, &e->client, err));
	for (enum egress_kind kind = 0; kind < (o->n_namespaces > 0 ? EGRESS_PODS : EGRESS_KINDS); kind++)
		TRY(start_feed(e, kind, nullptr, err));
	for (uint32_t i = 0; i < o->n_namespaces; i++)
		TRY(start_feed(e, EGRESS_PODS, o->namespaces[i], err));
	TRY(kube_monitor_start(&e->monitor, &e->loop, &o->listen, err));
	uv_timer_init(&e->loop, &e->timer);
	uv_timer_start(&e->timer, on_timer, CHECK_MS, 0);
	program_watch_signals(&e->signals, &e->loop, on_signal, e);
	log_info("started", "node=%s class=%s version=%s", o->config.node, o->config.class, ANANTA_VERSION);
	program_tell_ready();
	uv_run(&e->loop, UV_RUN_DEFAULT);
	program_close_signals(&e->signals);
	uv_close((uv_handle_t *)&e->timer, nullptr);
	e->redirects.n = 0; // nobody would end them when another program takes the port
	return e->table.plan.redirects.n > 0 ? reconcile_table(e, err) : 0;
}

static bool is_port_taken(uint16_t port)
{
	struct listeners all = {};
	bool is_taken = false;
	const int code = netlink_list_listeners(&all, &(struct error){});
	for (uint32_t i = 0; code == 0 && i < all.n; i++)
		is_taken |= all.items[i].port == port;
	memory_free(all.items);
	return is_taken;
}

// Waits for the egress pod to release its port, and then removes the rules. Helm starts the clean-up before it ends
// that pod, which would repair its rules. The wait is limited, because the port may be another program's.
static int clean_up(struct egress *e, uint16_t port, struct error *err)
{
	for (uint32_t ms = 0; port != 0 && ms < END_WAIT_MS && is_port_taken(port); ms += CHECK_MS) {
		log_info("egress-awaited", "port=%u", port);
		clock_sleep(CHECK_MS);
	}
	return write_table(e, &(struct egress_plan){}, false, err);
}

static void egress_fini(struct egress *e)
{
	kube_monitor_stop(&e->monitor);
	for (uint32_t i = 0; i < e->n_feeds; i++)
		kube_mirror_destroy(e->feeds[i].mirror);
	kube_client_destroy(e->client);
	uv_run(&e->loop, UV_RUN_DEFAULT);
	uv_loop_close(&e->loop);
	egress_facts_fini(&e->facts);
	egress_table_fini(&e->table);
}

int kube_egress_main(int argc, char **argv)
{
	struct egress_options o;
	struct error err = {};
	int status;
	if (!egress_options_parse(argc, argv, &o, &status))
		return status;
	if (o.checks_only)
		return EXIT_SUCCESS;
	struct egress e = { .timer.data = &e,
		                .monitor = { .add_samples = add_samples, .find_unreadiness = find_unreadiness, .user = &e },
		                .facts.config = o.config,
		                .redirects = o.redirects };
	signal(SIGPIPE, SIG_IGN);
	program_init_loop(&e.loop);
	int code = egress_table_init(&e.table, &err);
	if (code == 0)
		code = o.cleans_up ? clean_up(&e, o.listen.port, &err) : serve_until_signal(&e, &o, &err);
	egress_fini(&e);
	return code == 0 ? EXIT_SUCCESS : program_fail(EGRESS_PROGRAM, code, &err);
}
