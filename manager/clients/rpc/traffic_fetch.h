// Fetches the leader's findings about traffic, and the hosts' rows.
#pragma once

#include "manager/clients/rpc/client.h"

// Replaces *all with the findings of one VIP, or of all VIPs if `vip` is NULL. The caller frees the items with
// memory_free.
NODISCARD int traffic_fetch_findings(struct client *c, const struct ip_addr *vip, struct traffic_findings *all,
                                     struct error *err);

// Replaces *all with findings that include at least those of this range of VIPs. After some thousands it stops and sets
// all->has_more, and the last VIP may then lack some.
NODISCARD int traffic_fetch_findings_in(struct client *c, const struct addr_range *vips, struct traffic_findings *all,
                                        struct error *err);

// Rows are not kept, since a cluster may have millions.
struct traffic_reader {
	struct traffic_ask ask; // its page is ignored
	bool wants_snat_refusals; // as TRAFFIC_LIMITED of the rows of SNAT. It takes the hosts' full status
	void (*on_row)(const struct traffic_row *row, const char *host, void *user); // once for each host and key
	// Gets each host once, with the `arrivals` of the first VIP of `ask`. NULL is fine.
	void (*on_host)(const struct node_status *host, void *user);
	void *user;
	// Gets the rows of usage, which `ask` must want. A closed row may come twice.
	void (*on_usage)(const struct usage_row *row, void *usage_user);
	void *usage_user;
	uint32_t n_silent; // a result: hosts that did not answer
};

// Fetches the traffic rows from the hosts of the DIPs in `of`, or from all hosts if `of` is NULL, and passes them to
// the reader.
NODISCARD int traffic_fetch_rows(struct client *c, const struct store *of, struct traffic_reader *r, struct error *err);

// Passes the first page of rows, which the caller has fetched in `nodes`, to the reader, and then fetches the others.
NODISCARD int traffic_fetch_rest(struct client *c, const struct node_list *nodes, struct traffic_reader *r,
                                 struct error *err);
