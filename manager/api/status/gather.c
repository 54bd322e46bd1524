#include "manager/api/status/gather.h"

#include <string.h>

#include "common/io/clock.h"
#include "common/model/schema.h"
#include "common/tls/credentials.h"
#include "manager/client/traffic_fetch.h"

// One that does not answer within so long is said to be unreachable, so that the others' words are not kept back for longer.
#define MANAGER_ANSWER_MS 2000

static enum status ask_managers(const struct cli *cli, struct cluster_view *view)
{
	struct options options = *cli->options;
	struct cli hasty = *cli;
	if (options.timeout_ms > MANAGER_ANSWER_MS)
		options.timeout_ms = MANAGER_ANSWER_MS;
	hasty.options = &options;
	return cli_ask_managers(&hasty, view);
}

// The exceptions and the totals. A reader who gets no totals counts what it sees.
static int get_objects(struct cli *cli, struct status_facts *facts, struct error *err)
{
	const struct query troubled = { .kind = OBJECT_VIP, .by = QUERY_TROUBLE, .with = WITH_DIPS | WITH_POLICY };
	const struct query others[] = { query_all(OBJECT_HOST_GONE, 0), query_all(OBJECT_MUX, 0),
		                            query_all(OBJECT_VIP, WITH_DIPS), query_all(OBJECT_DIP, 0) };
	int code = client_query(cli->client, troubled, &cli->state, err);
	facts->totals = client_totals(cli->client);
	for (int i = 0; code == 0 && i < (facts->totals.is_known ? 2 : 4); i++)
		code = client_query_more(cli->client, others[i], &cli->state, err);
	if (code == 0 && cli->state.schema >= SCHEMA_SITES)
		code = client_query_more(cli->client, query_all(OBJECT_POOL, 0), &cli->state, err);
	if (code == 0)
		code = traffic_fetch_findings(cli->client, NULL, &cli->failing, err);
	facts->failing = cli->failing;
	return code;
}

// They tell how a mux has left, also after a change of leader.
static const struct event_list *get_events(struct cli *cli)
{
	static struct event_list events;
	struct event_list fresh;
	struct error err = { 0 };
	bool is_needed = false;
	for (uint32_t i = 0; i < cli->nodes.n; i++)
		is_needed |= strcmp(cli->nodes.items[i].state, "down") == 0;
	if (!is_needed || client_get_events(cli->client, 0, &fresh, &err) != 0)
		return NULL;
	event_list_fini(&events);
	events = fresh;
	return &events;
}

enum status status_gather(struct cli *cli, struct status_facts *ret_facts)
{
	static struct cluster_view view;
	struct error err = { 0 };
	struct status_facts facts = { .managers = &view };
	enum status status = cli_read_managers(cli);
	facts.managers_asked.from_ms = clock_ms(CLOCK_REALTIME);
	if (status == STATUS_DONE)
		status = ask_managers(cli, &view);
	facts.managers_asked.to_ms = clock_ms(CLOCK_REALTIME);
	if (status == STATUS_DONE)
		status = cli_connect(cli);
	if (status != STATUS_DONE)
		return status;
	store_fini(&cli->state);
	node_list_fini(&cli->nodes);
	bool is_whole = cluster_view_leader(&view) != NULL && get_objects(cli, &facts, &err) == 0;
	facts.nodes_asked.from_ms = clock_ms(CLOCK_REALTIME);
	is_whole = is_whole && client_list_nodes(cli->client, &(struct nodes_request){ .detail = DETAIL_BRIEF },
	                                         &cli->nodes, &err) == 0;
	facts.now_ms = facts.nodes_asked.to_ms = clock_ms(CLOCK_REALTIME);
	facts.state = is_whole ? &cli->state : NULL;
	facts.nodes = is_whole ? &cli->nodes : NULL;
	facts.events = is_whole ? get_events(cli) : NULL;
	facts.own = credentials_certificate(cli->credentials);
	*ret_facts = facts;
	return STATUS_DONE;
}

enum status status_of_findings(const struct status_facts *facts, const struct findings *findings)
{
	if (facts->state == NULL)
		return STATUS_UNREACHABLE;
	return findings->n > 0 ? STATUS_WRONG : STATUS_DONE;
}
