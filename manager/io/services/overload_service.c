// What the leader does when muxes stay overloaded (manager/core/muxes/overload_ladder.h), as commands with marks: one at a time, after each
// report and every second. One that is refused, since the VIP was changed meanwhile, is worked out anew from the next report.
#include "manager/io/services/overload_service.h"

#include "common/io/os/log.h"
#include "manager/core/muxes/overload_ladder.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/event_service.h"
#include "manager/io/peers/node.h"

// What follows when muxes stay overloaded.
struct overload_service {
	struct overload_ladder ladder;
	bool is_proposed; // a command with marks is under way
	uint32_t leadership; // of which that is
};

static void begin(struct server *s)
{
	overload_ladder_init(&s->overload->ladder);
	overload_ladder_recall(&s->overload->ladder, &s->machine.state.events);
	s->overload->is_proposed = false;
	s->overload->leadership = s->leadership;
}

static void on_result(const struct error *err, uint64_t version, void *user)
{
	struct server *s = user;
	if (s->overload->leadership == s->leadership)
		s->overload->is_proposed = false;
	if (err->code != 0 && err->code != ERR_NOT_LEADER)
		log_warn("vip-not-marked", "text=\"%s\"", err->text);
}

static void run(struct server *s)
{
	struct change_list changes = { 0 };
	struct event_list events = { 0 };
	struct error err = { 0 };
	if (s->overload->is_proposed)
		return;
	uint64_t now_ms = server_state_ms(s);
	if (overload_ladder_step(&s->overload->ladder, &s->machine.state.store, server_now(), now_ms, &changes, &events) !=
	    0)
		log_warn("vip-not-marked", "text=\"out of memory\"");
	for (uint32_t i = 0; i < events.n; i++)
		event_service_add(s, &events.items[i]);
	event_list_fini(&events);
	if (changes.n > 0) {
		s->overload->is_proposed = true;
		if (server_propose(s, &(struct state_command){ .changes = changes }, on_result, s, &err) != 0)
			on_result(&err, 0, s);
	}
	change_list_fini(&changes);
}

void overload_service_on_report(struct node *node, const struct overload_report *report)
{
	struct server *s = node->server;
	overload_ladder_on_report(&s->overload->ladder, node->name, report, server_now());
	run(s);
}

const struct service overload_service_hooks = {
	SERVICE_STATE(overload),
	.begin = begin,
	.second = run,
};
