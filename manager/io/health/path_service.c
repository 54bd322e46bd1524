// Asks the muxes which hosts they reach (common/model/objects/host_path.h), and passes their reports to the host watch.
#include "manager/io/health/path_service.h"

#include "common/base/scope.h"
#include "manager/io/peers/event_service.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/roster.h"
#include "manager/io/health/health_service.h"

#define MUXES_PER_PAUSE_MS 4 // after a query, so that the next one gathers the hosts that fail meanwhile

static void ask_mux(struct node *node, const struct path_list *hosts)
{
	struct message m = { .type = MESSAGE_PATH_ASK, .paths = *hosts, .takes_ranges = true };
	if (node->role != ROLE_MUX)
		return;
	node->server->health->n_path_asks += node_send(node, &m) == 0;
}

static void on_subscribe(struct node *node)
{
	ask_mux(node, &(struct path_list){});
}

static void on_unsubscribe(struct node *node, const char *why)
{
	if (node->role != ROLE_MUX)
		return;
	host_watch_forget_mux(&node->server->health->hosts, node->name, server_now());
	node->server->has_updates = true;
}

void path_service_on_report(struct node *node, const struct message *m)
{
	struct server *s = node->server;
	const struct mux_paths report = { node->name, &m->paths, m->is_whole, &s->machine.state.store, m->path_range };
	SCOPED(event_list_fini) struct event_list events = {};
	struct error err = {};
	s->health->n_path_reports++;
	s->has_updates = true;
	const int code = host_watch_on_paths(&s->health->hosts, &report, server_now(), &events);
	for (uint32_t i = 0; i < events.n; i++)
		event_service_add(s, &events.items[i]);
	if (code == 0)
		return;
	error_set(&err, ERR_NO_MEMORY, "out of memory");
	node_close(node, &err);
}

static void on_pause_end(uv_timer_t *timer)
{
	struct server *s = timer->data;
	s->has_updates = true;
}

void path_service_step(struct server *s)
{
	if (uv_is_active((uv_handle_t *)&s->health->ask_pause))
		return;
	SCOPED(path_list_fini) struct path_list hosts = {};
	const int code = host_watch_take_ask(&s->health->hosts, &s->machine.state.store.settings, &hosts);
	// Sending may close a peer and so take it out of the roster.
	for (uint32_t i = s->roster->n_muxes; code == 0 && hosts.n > 0 && i > 0; i--)
		if (i <= s->roster->n_muxes)
			ask_mux(s->roster->items[i - 1], &hosts);
	if (hosts.n > 0)
		uv_timer_start(&s->health->ask_pause, on_pause_end, s->roster->n_muxes / MUXES_PER_PAUSE_MS, 0);
}

const struct service path_service_hooks = {
	.node_up = on_subscribe,
	.node_down = on_unsubscribe,
};
