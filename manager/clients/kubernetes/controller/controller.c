#include "manager/clients/kubernetes/controller/controller.h"

#include "common/base/scope.h"
#include "common/io/os/log.h"
#include "common/io/os/pod.h"
#include "common/io/os/program.h"
#include "manager/clients/kubernetes/controller/health_poll.h"
#include "manager/clients/kubernetes/controller/outage.h"
#include "manager/clients/kubernetes/controller/report.h"
#include "manager/clients/kubernetes/controller/requester.h"
#include "manager/clients/kubernetes/controller/served_check.h"
#include "manager/clients/kubernetes/controller/service_writer.h"

SCOPED_PTR_DEFINE(struct controller *, controller_destroy)

// After this time the managers have closed a silent predecessor's connection, so a list shows all of its writes.
#define PREDECESSOR_US ((CONN_DEAD_MS + CONN_PING_MS) * 1000ULL)

struct controller {
	struct kube_context context; // first, so that `wake` finds the controller
	struct kube_view view;
	struct inventory inventory;
	struct health_poll health;
	struct outage outage;
	struct requester requester;
	struct served_check check;
	struct service_writer writer;
	struct kube_report report;
	struct kube_monitor monitor;
	struct kube_identity *identity;
	struct credentials *credentials; // NULL: none yet
	struct kube_managers managers;
	uv_idle_t soon;
	uv_timer_t later;
	uint32_t n_handles;
	bool is_leader;
	bool was_in_sync; // on the present connection to the managers
	bool is_stopping;
	uint32_t n_foreign_vips; // as last logged
	uint64_t n_lists; // of the managers, at that time
	uint64_t log_debt_ms;
	void (*on_end)(const struct error *err, void *user);
	void *user;
};

// ---- steps ----

static struct mono_time earlier_of(struct mono_time a, struct mono_time b)
{
	return mono_is_before(a, b) ? a : b;
}

static void log_progress(struct controller *c)
{
	const struct kube_context *x = &c->context;
	if (!kube_sync_is_in_sync(x->sync) || (c->was_in_sync && c->n_lists == x->counters.manager_lists))
		return;
	const struct kube_sync_stats s = kube_sync_stats(x->sync);
	if (!c->was_in_sync)
		log_info("in-sync", "services=%u vips=%u unknown_nodes=%u", s.n_services, s.n_vips,
		         kube_sync_n_unknown_nodes(x->sync));
	if (s.n_foreign_vips > c->n_foreign_vips)
		log_warn("foreign-vips", "vips=%u text=\"%s\"", s.n_foreign_vips,
		         "another cluster or owner has VIPs under this cluster's name, and they stay as they are; if this "
		         "cluster replaces that one, set rebuilt to true");
	c->was_in_sync = true;
	c->n_foreign_vips = s.n_foreign_vips;
	c->n_lists = x->counters.manager_lists;
}

static struct mono_time use_managers(struct controller *c)
{
	if (c->inventory.is_up)
		c->outage = (struct outage){ .context = &c->context };
	else if (c->inventory.failure.code != 0 && pod_is_of_site())
		kube_identity_hurry(c->identity);
	const struct mono_time outage = outage_step(&c->outage, &c->inventory.failure);
	struct mono_time poll = inventory_step(&c->inventory);
	if (c->inventory.is_up)
		poll = earlier_of(poll, health_poll_step(&c->health));
	requester_step(&c->requester);
	return earlier_of(earlier_of(outage, poll), served_check_step(&c->check));
}

static struct mono_time step_controller(struct controller *c)
{
	struct kube_context *x = &c->context;
	if (kube_sync_step(x->sync, kube_context_now(x)) != 0) {
		error_set(&x->fatal, ERR_NO_MEMORY, "out of memory");
		return mono_from_us(0);
	}
	if (!kube_lease_is_leader(x->lease))
		return mono_from_us(UINT64_MAX);
	const struct mono_time due =
		x->link != nullptr ? use_managers(c) : outage_step(&c->outage, &kube_identity_status(c->identity)->problem);
	service_writer_step(&c->writer);
	log_progress(c);
	return earlier_of(due, kube_sync_due(x->sync));
}

static void on_later(uv_timer_t *timer)
{
	struct controller *c = timer->data;
	c->context.wake(&c->context);
}

static void on_soon(uv_idle_t *idle)
{
	struct controller *c = idle->data;
	struct kube_context *x = &c->context;
	uv_idle_stop(idle);
	if (x->fatal.code != 0)
		controller_stop(c);
	if (c->is_stopping)
		return;
	struct mono_time due = kube_view_step(&c->view);
	if (kube_view_problem(&c->view) == nullptr)
		due = earlier_of(due, step_controller(c));
	if (due.us != UINT64_MAX)
		uv_timer_start(&c->later, on_later, (mono_elapsed_us(kube_context_now(x), due) + 999) / 1000, 0);
}

// All facts that arrive in one loop iteration share a step.
static void wake(struct kube_context *x)
{
	struct controller *c = (struct controller *)x;
	if (!c->is_stopping)
		uv_idle_start(&c->soon, on_soon);
}

// ---- the link to the managers ----

static void forget_managers(struct controller *c)
{
	kube_sync_on_managers_lost(c->context.sync);
	c->was_in_sync = false;
	wake(&c->context);
}

static void on_link_state(bool is_up, const struct error *err, void *user)
{
	struct controller *c = user;
	if (is_up)
		return;
	if (c->inventory.is_up && kube_context_may_log(&c->context, &c->log_debt_ms))
		log_warn("managers-lost", "text=\"%s\"", err->text);
	c->inventory.is_up = false;
	kube_identity_hurry(c->identity);
	forget_managers(c);
}

// Closing the old link fails its requests, and discards the commands that it has not sent.
static void replace_link(struct controller *c)
{
	struct kube_context *x = &c->context;
	struct manager_link *old = x->link;
	x->link = nullptr;
	manager_link_destroy(old);
	c->inventory.failure.code = 0;
	c->outage.began = mono_from_us(kube_identity_status(c->identity)->failing_since_ms * 1000);
	c->outage.yields_at.us = 0;
	forget_managers(c);
	if (!c->is_leader || c->credentials == nullptr || c->managers.n == 0)
		return;
	const char *managers[REPLICAS_MAX];
	for (uint32_t i = 0; i < c->managers.n; i++)
		managers[i] = c->managers.items[i];
	const struct manager_link_config config = { .managers = managers,
		                                        .n_managers = c->managers.n,
		                                        .credentials = c->credentials,
		                                        .handler.on_state = on_link_state,
		                                        .user = c };
	if (manager_link_create(x->loop, &config, &x->link, &x->fatal) != 0)
		(void)error_prefix(&x->fatal, "managers: ");
}

static void on_identity(struct credentials *credentials, const struct kube_managers *managers, void *user)
{
	struct controller *c = user;
	struct credentials *old = c->credentials;
	c->credentials = credentials_ref(credentials);
	c->managers = *managers;
	credentials_unref(old);
	c->outage.cause.code = 0;
	replace_link(c);
}

static void on_leadership(bool is_leader, void *user)
{
	struct controller *c = user;
	c->is_leader = is_leader;
	kube_sync_on_leadership(c->context.sync, is_leader);
	service_writer_cancel(&c->writer);
	if (is_leader && kube_identity_confirm(c->identity))
		c->managers.n = 0;
	replace_link(c);
	program_tell_status(is_leader ? "leading" : "standing by");
	if (!is_leader)
		return;
	// A standby's watch may lag. It would then take the VIP of a new Service for an orphan.
	kube_view_refresh(&c->view);
	c->inventory.relist = mono_add_us(kube_context_now(&c->context), PREDECESSOR_US);
}

// ---- life ----

static void on_released(void *user)
{
	struct controller *c = user;
	c->on_end(c->context.fatal.code != 0 ? &c->context.fatal : nullptr, c->user);
}

void controller_stop(struct controller *c)
{
	if (c->is_stopping)
		return;
	c->is_stopping = true;
	on_leadership(false, c);
	kube_lease_release(c->context.lease, on_released);
}

static void on_closed(uv_handle_t *handle)
{
	struct controller *c = handle->data;
	if (--c->n_handles == 0)
		memory_free(c);
}

void controller_destroy(struct controller *c)
{
	c->is_stopping = true;
	kube_monitor_stop(&c->monitor);
	kube_view_fini(&c->view);
	kube_lease_destroy(c->context.lease);
	kube_identity_destroy(c->identity);
	kube_client_destroy(c->context.client);
	health_poll_fini(&c->health);
	served_check_fini(&c->check);
	kube_sync_destroy(c->context.sync);
	credentials_unref(c->credentials);
	uv_close((uv_handle_t *)&c->soon, on_closed);
	uv_close((uv_handle_t *)&c->later, on_closed);
}

static int start_parts(struct controller *c, struct error *err)
{
	struct kube_context *x = &c->context;
	const struct kube_config *config = &x->config;
	struct kube_access access;
	TRY(kube_access_load(config->kubeconfig, config->context, &access, err));
	TRY(kube_client_create(x->loop, &access, &x->client, err));
	const struct kube_sync_config sync = { .mapping = &config->mapping,
		                                   .class = config->class,
		                                   .is_default_class = config->is_default_class,
		                                   .is_rebuilt = config->is_rebuilt,
		                                   .relist_us = config->resync_s * 1000000ULL,
		                                   .proxy_delay_us = config->proxy_delay_ms * 1000ULL };
	if (kube_sync_create(&sync, &x->sync) != 0 || kube_view_init(&c->view, x) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	const struct kube_identity_config identity = { .client = x->client,
		                                           .namespace = config->namespace,
		                                           .join_dir = config->join_dir[0] != '\0' ? config->join_dir : nullptr,
		                                           .tls_dir = config->tls_dir,
		                                           .managers = config->managers,
		                                           .on_change = on_identity,
		                                           .user = c };
	const struct kube_lease_config lease = { .namespace = config->namespace,
		                                     .name = config->lease,
		                                     .duration_ms = config->lease_s * 1000,
		                                     .on_change = on_leadership,
		                                     .user = c };
	TRY(kube_identity_create(&identity, &c->identity, err));
	TRY(kube_lease_create(x->client, &lease, &x->lease, err));
	c->report =
		(struct kube_report){ .context = x, .view = &c->view, .inventory = &c->inventory, .identity = c->identity };
	c->monitor = kube_report_monitor(&c->report);
	return kube_monitor_start(&c->monitor, x->loop, &config->listen, err);
}

int controller_create(uv_loop_t *loop, const struct kube_config *config,
                      void (*on_end)(const struct error *err, void *user), void *user,
                      struct controller **ret_controller, struct error *err)
{
	SCOPED_PTR(controller_destroy) struct controller *c = memory_array(1, sizeof *c);
	if (c == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	c->context = (struct kube_context){ .loop = loop, .config = *config, .wake = wake };
	c->outage.context = &c->context;
	c->inventory.context = c->requester.context = c->check.context = c->writer.context = &c->context;
	health_poll_init(&c->health, &c->context);
	c->on_end = on_end;
	c->user = user;
	uv_idle_init(loop, &c->soon);
	uv_timer_init(loop, &c->later);
	c->soon.data = c->later.data = c;
	c->n_handles = 2;
	TRY(start_parts(c, err));
	*ret_controller = TAKE(c);
	return 0;
}
