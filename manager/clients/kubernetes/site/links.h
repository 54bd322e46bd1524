// A connection to each manager, which is kept from round to round, so that a quiet round needs no handshake.
#pragma once

#include "common/io/rpc/conn.h"
#include "manager/clients/rpc/cluster_view.h"

struct site_links {
	uv_loop_t *loop;
	uv_timer_t timer;
	struct credentials *credentials; // NULL: not loaded
	const char *tls_dir;
	struct client *client; // NULL: none
	char leader[ENDPOINT_TEXT_BYTES]; // the client's
	struct site_link {
		char address[ENDPOINT_TEXT_BYTES];
		struct conn *conn; // NULL: the slot is free
		struct replica_view *answer; // not NULL while a request runs
		bool is_open;
	} items[2 * REPLICAS_MAX];
};

void site_links_init(struct site_links *l, uv_loop_t *loop);

// Closes all connections. The next request reads the credentials again.
void site_links_close(struct site_links *l);

// Asks the managers in the view, and those that they name. `tls_dir` must outlive the links.
NODISCARD int site_links_ask(struct site_links *l, const char *tls_dir, struct cluster_view *view, struct error *err);

// Makes l->client a client of this leader, and reuses the present one if it can. Call site_links_ask first.
NODISCARD int site_links_follow(struct site_links *l, const char *leader, struct error *err);

// Sleeps for `ms` and keeps the connections alive, but returns early if one is lost.
void site_links_wait(struct site_links *l, uint64_t ms);
