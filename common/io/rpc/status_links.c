#include "common/io/rpc/status_links.h"

#include <string.h>

#include "common/base/text.h"

// An older manager would take a subscription at its word. This request is harmless to all releases.
static void on_open(struct conn *c, void *user)
{
	conn_set_liveness(c, CONN_SUBSCRIBER_PING_MS, CONN_DEAD_MS);
	(void)conn_send(c, &(struct message){ .type = MESSAGE_CLUSTER_REQUEST, .request_id = 1, .accepts_copy = true });
}

static void on_message(struct conn *c, struct message *m, void *user)
{
	struct status_link *link = user;
	if (link == NULL)
		return;
	if (m->type == MESSAGE_STATUS_REQUEST) {
		link->all->on_request(c, m, link->all->user);
	} else if (m->type == MESSAGE_ERROR || (m->type == MESSAGE_CLUSTER_REPLY && m->copy_of == 0)) {
		link->not_before_ms = uv_now(link->all->loop) + STATUS_LINKS_REFUSED_MS;
		conn_close(c);
	}
}

static void on_close(struct conn *c, const struct error *reason, void *user)
{
	struct status_link *link = user;
	if (link == NULL)
		return;
	link->conn = NULL;
	if (reason->code == ERR_DENIED)
		link->not_before_ms = uv_now(link->all->loop) + STATUS_LINKS_REFUSED_MS;
}

static struct status_link *find_slot(struct status_links *links, const char *manager)
{
	for (struct status_link *link = links->items; link < links->items + STATUS_LINKS_MAX; link++)
		if (link->manager[0] == '\0' || strcmp(link->manager, manager) == 0)
			return link;
	return NULL;
}

void status_links_offer(struct status_links *links, struct conn_config config)
{
	static const struct conn_handler handler = { .on_open = on_open, .on_message = on_message, .on_close = on_close };
	struct status_link *link = find_slot(links, config.address);
	if (link == NULL || link->conn != NULL || uv_now(links->loop) < link->not_before_ms)
		return;
	link->all = links;
	(void)text_copy(link->manager, sizeof link->manager, config.address);
	config.handler = &handler;
	config.user = link;
	if (conn_connect(links->loop, &config, &link->conn, &(struct error){ 0 }) != 0)
		link->conn = NULL;
}

void status_links_close(struct status_links *links)
{
	for (struct status_link *link = links->items; link < links->items + STATUS_LINKS_MAX; link++) {
		if (link->conn != NULL) {
			conn_set_user(link->conn, NULL);
			conn_close(link->conn);
		}
		*link = (struct status_link){ 0 };
	}
}
