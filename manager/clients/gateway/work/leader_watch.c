#include "manager/clients/gateway/work/leader_watch.h"

#include "common/base/scope.h"
#include "common/io/os/log.h"
#include "common/io/os/program.h"

SCOPED_PTR_DEFINE(struct credentials *, credentials_unref)

enum { EVERY_MS = 1000, ANSWER_MS = 3000 };

static void on_reply(struct message *reply, const struct error *err, void *user)
{
	static const struct error no_leader = { .code = ERR_UNAVAILABLE, .text = "the managers have no leader" };
	struct leader_watch *w = user;
	const bool has_leader = err == nullptr && reply->type == MESSAGE_CLUSTER_REPLY && reply->cluster.leader_id != 0;
	const bool has_changed = has_leader != w->has_leader || w->why.code == 0;
	w->is_asking = false;
	if (w->link == nullptr)
		return;
	w->has_leader = has_leader;
	w->why = err != nullptr ? *err : no_leader;
	if (has_leader)
		w->seen_ms = uv_now(w->loop);
	if (!has_changed)
		return;
	if (has_leader)
		log_info("leader-found", "leader=%llu", (unsigned long long)reply->cluster.leader_id);
	else
		log_warn("leader-lost", "text=\"%s\"", w->why.text);
	program_tell_status("%s", has_leader ? "serving" : w->why.text);
}

void leader_watch_on_tick(struct leader_watch *w)
{
	if (w->is_asking || (w->has_leader && uv_now(w->loop) - w->asked_ms < EVERY_MS))
		return;
	w->asked_ms = uv_now(w->loop);
	w->is_asking = true;
	if (manager_link_request(w->link, &(struct message){ .type = MESSAGE_CLUSTER_REQUEST }, ANSWER_MS, on_reply, w) !=
	    0)
		w->is_asking = false;
}

int leader_watch_start(struct leader_watch *w, uv_loop_t *loop, const struct workers_link *to, struct error *err)
{
	const char *managers[REPLICAS_MAX];
	for (uint32_t i = 0; i < to->managers.n; i++)
		managers[i] = to->managers.items[i];
	SCOPED_PTR(credentials_unref) struct credentials *credentials = nullptr;
	TRY(credentials_load(to->tls_dir, &credentials, err));
	const struct manager_link_config config = { .managers = managers,
		                                        .n_managers = to->managers.n,
		                                        .credentials = credentials };
	struct manager_link *link = nullptr;
	TRY(manager_link_create(loop, &config, &link, err));
	leader_watch_stop(w);
	w->loop = loop;
	w->link = link;
	w->seen_ms = uv_now(loop);
	leader_watch_on_tick(w);
	return 0;
}

void leader_watch_stop(struct leader_watch *w)
{
	struct manager_link *link = w->link;
	w->link = nullptr; // on_reply ignores the request that now fails
	manager_link_destroy(link);
}
