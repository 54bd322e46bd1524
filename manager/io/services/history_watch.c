// What only time does to the state: generations that have been kept long enough are dropped. The leader proposes an empty command
// when one is due; every replica drops the same ones.
#include "manager/io/services/history_watch.h"

#include "common/io/os/log.h"
#include "manager/io/peers/commands.h"

// When generations expire.
struct history_watch {
	bool is_proposed; // a command that drops them is under way
};

static void on_pruned(const struct error *err, uint64_t version, void *user)
{
	struct server *s = user;
	s->history->is_proposed = false;
	if (err->code != 0 && err->code != ERR_NOT_LEADER) // it is tried again in a second
		log_warn("history-not-pruned", "text=\"%s\"", err->text);
}

static void run(struct server *s)
{
	struct error err = { 0 };
	uint64_t now_ms = server_state_ms(s);
	if (s->history->is_proposed || cluster_state_next_expire_ms(&s->machine.state) > now_ms)
		return;
	s->history->is_proposed = true;
	if (server_propose(s, &(struct state_command){ 0 }, on_pruned, s, &err) != 0)
		on_pruned(&err, 0, s);
}

const struct service history_watch_hooks = {
	SERVICE_STATE(history),
	.second = run,
};
