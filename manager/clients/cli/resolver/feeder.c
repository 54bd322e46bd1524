#include "manager/clients/cli/resolver/feeder.h"

#include <poll.h>

#include "common/base/scope.h"
#include "manager/clients/cli/resolver/view.h"

#define POLL_MS 200
#define RETRY_MS 1000
#define NO_CLIENT_MS 30000 // the certificate or the managers' addresses are wrong, which cli_connect says each time

struct feeder {
	struct client *client;
	struct resolver_addresses *own;
	json_t *views; // by name, as they were saved
	uint64_t version; // the views have all changes up to this version; 0: any view may be out of date
	bool needs_reload;
};

static int update_view(struct feeder *f, const struct network *listed, struct error *err)
{
	char name[VIEW_NAME_BYTES];
	SCOPED(store_fini) struct store state = {};
	TRY(client_query(f->client, query_addr(OBJECT_DIP, QUERY_NETWORK, &listed->id, 0), &state, err));
	TRY(client_query_more(f->client, query_addr(OBJECT_VIP, QUERY_NETWORK, &listed->id, 0), &state, err));
	json_auto_t *view = view_make(&state, listed);
	const json_t *old = json_object_get(f->views, view_format_name(listed, name));
	if (json_equal(old, view))
		return 0;
	if (!f->needs_reload)
		f->needs_reload = !unbound_update_view(name, old, view);
	const int code = unbound_save_view(name, view, err);
	if (code == 0)
		json_object_set(f->views, name, view);
	else
		json_object_del(f->views, name);
	return code;
}

// Removes the views of deleted networks. This comes before each reload, because their address blocks may now belong to
// another network.
static int prune_views(struct feeder *f, struct error *err)
{
	char name[VIEW_NAME_BYTES];
	SCOPED(store_fini) struct store all = {};
	TRY(client_query(f->client, query_all(OBJECT_NETWORK, 0), &all, err));
	json_t *kept = json_object();
	for (uint32_t i = 0; i < all.networks.n; i++) {
		json_t *view = json_object_get(f->views, view_format_name(store_at(&all.networks, i), name));
		if (view != nullptr)
			json_object_set(kept, name, view);
	}
	json_decref(f->views);
	f->views = kept;
	f->needs_reload |= unbound_prune_views(kept);
	return 0;
}

static int follow_changes(struct feeder *f, struct error *err)
{
	SCOPED(store_fini) struct store changed = {};
	const struct query since = { .kind = OBJECT_NETWORK,
		                         .by = QUERY_CHANGED,
		                         .n_addrs = f->own->n,
		                         .addrs = f->own->items,
		                         .since_version = f->version };
	int code = f->version != 0 ? client_query(f->client, since, &changed, err) : ERR_NOT_FOUND;
	const bool is_all = code == ERR_NOT_FOUND;
	f->version = 0; // after a failure, the next call reads all networks
	if (is_all)
		code = client_query(f->client, query_all(OBJECT_NETWORK, 0), &changed, err);
	if (code != 0)
		return code;
	for (uint32_t i = 0; i < changed.networks.n; i++)
		TRY(update_view(f, store_at(&changed.networks, i), err));
	if (is_all || f->needs_reload)
		TRY(prune_views(f, err));
	if (f->needs_reload)
		TRY(unbound_reload(err));
	f->needs_reload = false;
	f->version = changed.version;
	return 0;
}

void feeder_run(struct cli *cli, struct resolver_addresses *own)
{
	struct feeder f = { .own = own, .views = json_object() };
	for (int last_code = 0;;) {
		struct error err = {};
		if (cli_connect(cli) != STATUS_DONE) {
			cli_fini(cli);
			(void)poll(nullptr, 0, NO_CLIENT_MS);
			continue;
		}
		f.client = cli->client;
		const int code = follow_changes(&f, &err);
		if (code != 0)
			cli_fini(cli); // the next connection reads a renewed certificate
		if (code != 0 && code != last_code)
			cli_complain("the names stay as they are: %s", err.text);
		if (code == 0 && last_code != 0)
			cli_complain("the names are up to date again");
		last_code = code;
		(void)poll(nullptr, 0, code == 0 ? POLL_MS : RETRY_MS);
	}
}
