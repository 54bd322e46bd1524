#include "manager/io/health/traffic_service.h"

#include "common/base/scope.h"
#include "manager/core/health/traffic_evaluator.h"
#include "manager/core/queries/vip_grade_counts.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/event_service.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/reply_filters.h"
#include "manager/io/peers/roster.h"
#include "manager/io/health/health_service.h"
#include "manager/io/snat_stats.h"

struct traffic_service {
	struct traffic_judge judge;
	struct outlier_actions actions;
	uint64_t n_reports;
	uint64_t n_dropped;
};

static void recall_findings(struct server *s)
{
	traffic_evaluator_recall(&s->traffic->judge, &s->machine.state.events, server_now(), server_clock_ms());
}

static void reset_evaluator(struct server *s)
{
	traffic_judge_fini(&s->traffic->judge);
}

static void evaluate_report(struct node *node, const struct traffic_failures *report)
{
	struct server *s = node->server;
	const struct failure_origin from = { .name = node->name, .is_mux = node->role == ROLE_MUX };
	s->traffic->n_dropped +=
		traffic_judge_on_report(&s->traffic->judge, &s->machine.state.store, from, report, server_now());
}

// A node without failures sends no report on a new connection.
static void on_subscribe(struct node *node)
{
	evaluate_report(node, &(struct traffic_failures){});
}

static void on_status(struct node *node, const struct node_status *status)
{
	if (!status->failures.is_known)
		return;
	node->server->traffic->n_reports++;
	evaluate_report(node, &status->failures);
}

static struct outlier_facts facts_of(const struct server *s)
{
	return (struct outlier_facts){ &s->machine.state.store, server_now(), server_clock_ms() };
}

static void carry_out_actions(struct server *s)
{
	struct outlier_actions *actions = &s->traffic->actions;
	for (struct outlier_action *a = actions->items; a < actions->items + actions->n; a++) {
		struct node *node = roster_lookup(s->roster, ROLE_AGENT, a->host);
		if (node == nullptr)
			continue;
		(void)node_send(node, &(struct message){ .type = MESSAGE_SAMPLE_REQUEST, .sample = a->query });
		if (!a->is_query)
			health_service_on_report(node, &(struct health_report){ .n = 1, .items = &a->verdict });
	}
}

void traffic_service_on_health(struct node *node, const struct health_report *report)
{
	outliers_on_health(&node->server->traffic->judge.outliers, node->name, report);
}

void traffic_service_on_sample(struct node *node, struct message *m)
{
	struct server *s = node->server;
	const struct outlier_facts facts = facts_of(s);
	outliers_on_sample(&s->traffic->judge.outliers, &facts, node->name, &m->sample, &s->traffic->actions);
	carry_out_actions(s);
}

static void tick(struct server *s)
{
	if (!server_is_serving(s))
		return;
	SCOPED(event_list_fini) struct event_list events = {};
	traffic_judge_step(&s->traffic->judge, &s->machine.state.store, server_now(), server_clock_ms(), &events);
	for (uint32_t i = 0; i < events.n; i++)
		event_service_add(s, &events.items[i]);
	const struct outlier_facts facts = facts_of(s);
	outliers_step(&s->traffic->judge.outliers, &facts, &s->traffic->actions);
	carry_out_actions(s);
}

void traffic_service_answer(struct peer *p, struct message *request)
{
	const struct sight sight = peer_sight(p);
	SCOPED(message_fini) struct message reply = { .type = MESSAGE_FINDINGS_REPLY, .request_id = request->request_id };
	const struct traffic_judge *judge = &p->server->traffic->judge;
	const int code = request->findings_request.wants_census && !p->reads_copy
	                     ? vip_grade_counts_collect(&p->server->machine.state, &sight, judge, &reply.findings)
	                     : traffic_evaluator_list(judge, &sight, &request->findings_request, &reply.findings);
	if (code == 0)
		(void)server_send(p, &reply);
	else
		server_send_error(p, request->request_id, &(struct error){ .code = ERR_NO_MEMORY, .text = "out of memory" });
}

static void fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	snat_stats_put(counters, n, "endpoints_failing", s->traffic->judge.n_faults);
	snat_stats_put(counters, n, "outliers_ejected", s->traffic->judge.outliers.n_ejected);
	snat_stats_put(counters, n, "outlier_ejections", s->traffic->judge.outliers.n_ejections);
	snat_stats_put(counters, n, "failure_reports", s->traffic->n_reports);
	snat_stats_put(counters, n, "failures_dropped", s->traffic->n_dropped);
}

const struct service traffic_service_hooks = {
	SERVICE_STATE(traffic), .begin = recall_findings, .end = reset_evaluator,   .fini = reset_evaluator, .tick = tick,
	.fill = fill,           .node_up = on_subscribe,  .node_status = on_status,
};
