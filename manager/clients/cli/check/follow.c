#include "manager/clients/cli/check/follow.h"

#include <pthread.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "manager/clients/api/facts/mux_verdict.h"
#include "common/model/objects/machine.h"
#include "manager/clients/cli/check/dialer.h"
#include "manager/clients/cli/check/evidence.h"
#include "manager/clients/cli/check/outside.h"
#include "manager/clients/api/explain/explain_trace.h"
#include "manager/clients/api/facts/vip_arrivals.h"
#include "manager/core/state/generations.h"

#define BUSY_PPS 500 // above it, only this client's packets are captured
#define PACKETS_MAX 50000 // of each node
#define EXPLAIN_FAILURES_MAX 2 // each may take a timeout

// ---- the capture ----

struct watcher {
	struct cli *cli;
	struct check *check;
	struct dialer *dialer;
	pthread_t thread;
	enum { STARTING, DIALING, ENDING } phase;
	uint64_t deadline_ms; // for the nodes, in the first and the last phase
};

static void note_blind(struct check *c, const char *subject, const char *text)
{
	if (c->blind.code == 0)
		error_set(&c->blind, ERR_UNAVAILABLE, "%s: %s", subject, text);
}

static void *run_dialer_thread(void *dialer)
{
	dialer_run(dialer);
	return nullptr;
}

static bool on_reply(struct capture_reply *r, void *user)
{
	struct watcher *w = user;
	for (uint32_t i = 0; i < r->n_packets; i++)
		evidence_add_packet(w->check, r->node, &r->packets[i]);
	if (r->n_lost > 0 || strcmp(r->ended, "packets") == 0)
		note_blind(w->check, r->node, "too many packets to capture; name this machine's address with --client");
	else if (r->ended[0] != '\0' && strcmp(r->ended, "asked") != 0)
		note_blind(w->check, r->node, r->ended);
	if (r->node[0] != '\0' || !r->more || w->phase != STARTING)
		return true;
	if (pthread_create(&w->thread, nullptr, run_dialer_thread, w->dialer) == 0)
		w->phase = DIALING;
	return w->phase == DIALING;
}

static bool on_tick(void *user)
{
	struct watcher *w = user;
	const uint64_t now_ms = clock_ms(CLOCK_MONOTONIC);
	if (w->phase == DIALING && atomic_load(&w->dialer->is_done)) {
		w->phase = ENDING;
		w->deadline_ms = now_ms + w->cli->options->timeout_ms;
		client_end_capture(w->cli->client);
	}
	if (w->phase == DIALING || now_ms < w->deadline_ms)
		return true;
	note_blind(w->check, "the capture is incomplete", "a mux or host did not answer in time");
	return false;
}

static void dial_captured(struct cli *cli, struct dialer *dialer, const struct ip_addr *client)
{
	struct check *c = dialer->check;
	struct watcher w = {
		.cli = cli, .check = c, .dialer = dialer, .deadline_ms = clock_ms(CLOCK_MONOTONIC) + cli->options->timeout_ms
	};
	const struct client_capture capture = { .on_reply = on_reply, .on_tick = on_tick, .user = &w };
	const struct capture_request request = { .vip = c->vip,
		                                     .client = *client,
		                                     .port = c->port,
		                                     .protocol = c->protocol,
		                                     .duration_ms = c->timeout_ms + 60000,
		                                     .n_packets = PACKETS_MAX,
		                                     .snaplen = CAPTURE_SNAPLEN,
		                                     .skips_other_hosts = true };
	struct error err = {};
	if (client_capture(cli->client, &request, &capture, &err) != 0)
		note_blind(c, "no capture", err.code == ERR_DENIED ? "it needs an operator's certificate" : err.text);
	else if (w.phase != ENDING)
		note_blind(c, "the capture is incomplete", "it ended early");
	c->is_captured = c->blind.code == 0;
	if (!c->is_captured) { // closing the connection ends the capture in any state
		client_destroy(cli->client);
		cli->client = nullptr;
	}
	if (w.phase == STARTING)
		dialer_run(dialer);
	else
		pthread_join(w.thread, nullptr);
}

// ---- explanations ----

// A capture by VIP does not show a reply that the agent drops before it is translated.
static bool needs_explanation(const struct check *c, const struct check_connection *k)
{
	return c->is_captured ? k->outcome == CHECK_TIMED_OUT && k->reached == CHECK_VM : k->outcome != CHECK_NOT_SENT;
}

static void explain_all(struct cli *cli, struct check *c, const struct ip_addr *source)
{
	SCOPED_MEMORY struct explain_trace *t = memory_array(1, sizeof *t);
	if (t == nullptr)
		return;
	uint32_t n_failures = 0;
	for (uint32_t i = 0; i < c->n && n_failures < EXPLAIN_FAILURES_MAX; i++) {
		struct check_connection *k = &c->connections[i];
		if (!needs_explanation(c, k))
			continue;
		*t = (struct explain_trace){ .state = &cli->state, .vip = c->config, .muxes = &cli->nodes };
		t->query = (struct explain_query){ .src = k->seen_port != 0 ? k->seen_addr : *source,
			                               .src_port = k->seen_port != 0 ? k->seen_port : k->local_port,
			                               .dst = c->vip,
			                               .dst_port = c->port,
			                               .protocol = c->protocol };
		explain_trace_run(cli->client, t);
		n_failures += t->err.code != 0;
		if (t->n_hops > 0)
			evidence_add_explanation(k, &t->at_mux, t->hops[t->n_hops - 1].host, explain_trace_end(t));
		else if (t->has_mux)
			evidence_add_explanation(k, &t->at_mux, "", nullptr);
	}
}

// ---- the muxes ----

// A direct VIP's packets pass no mux, so the muxes' counters say nothing of it.
static struct arrivals_sum ask_muxes(struct cli *cli, const struct check *c)
{
	struct error err = {};
	if (vip_arrivals_ask(cli->client, &c->config->vip, &cli->nodes, &err) != 0 || c->config->vm.is_direct)
		return (struct arrivals_sum){};
	return vip_arrivals_sum(&cli->nodes, &c->config->vip);
}

// Clients of a VIP with both methods use the segment if the address lies in its subnet.
static bool comes_by_route(const struct cli *cli, const struct vip_config *vip)
{
	for (uint32_t i = 0; i < cli->nodes.n; i++)
		if (announce_is_on_any_link(&cli->nodes.items[i].announce, &vip->vip))
			return false;
	return store_is_routed(&cli->state, vip);
}

static void note_routes(const struct cli *cli, struct check *c)
{
	const struct store_mark *blackhole = store_lookup_vip_mark(&cli->state, OBJECT_VIP_BLACKHOLE, &c->config->vip);
	c->is_blackholed = blackhole != nullptr && blackhole->info.mux[0] == '\0';
	c->is_on_segment = store_is_on_segment(&cli->state, c->config) && !comes_by_route(cli, c->config);
	c->is_withdrawn = generations_is_withdrawn(&cli->state, c->config);
	c->is_diverted = store_lookup_vip_mark(&cli->state, OBJECT_VIP_DIVERT, &c->config->vip) != nullptr;
	c->is_unannounced = cli->nodes.n > 0 && !c->config->vm.is_direct;
	for (uint32_t i = 0; i < cli->nodes.n; i++)
		if (mux_verdict_may_attract(mux_verdict_of(&cli->nodes.items[i], &cli->state, c->config)))
			c->is_unannounced = false;
}

// A mux reports the via address or the locator of a DIP that has either. This replaces such addresses with their DIPs.
static void replace_vias(const struct store *state, struct check *c)
{
	for (struct check_connection *k = c->connections; k < c->connections + c->n; k++) {
		for (uint32_t i = 0; k->reached < CHECK_VM && !ip_addr_is_unspecified(&k->dip) && i < state->dips.n; i++) {
			const struct dip_info *dip = store_dip(state, i);
			const bool is_meant = ip_addr_equal(&dip->via, &k->dip) || dip_info_has_locator(dip, &k->dip);
			if (is_meant && ip_addr_is_same_family(&dip->dip, &c->vip))
				k->dip = dip->dip;
		}
		const struct dip_info *dip = store_lookup_dip(state, &k->dip);
		if (dip != nullptr && k->host[0] == '\0')
			memcpy(k->host, dip->host, sizeof k->host);
	}
}

static void note_servers(const struct store *state, struct check *c)
{
	bool has_servers = false;
	for (uint32_t i = 0; i < state->dips.n; i++)
		has_servers |= dip_info_is_machine(store_dip(state, i));
	for (struct check_connection *k = c->connections; k < c->connections + c->n; k++) {
		const struct dip_info *dip = store_lookup_dip(state, &k->dip);
		k->is_server = dip != nullptr ? dip_info_is_machine(dip) : has_servers;
	}
}

void check_follow(struct cli *cli, struct check *c, const struct ip_addr *client)
{
	struct dialer dialer;
	dialer_init(&dialer, c);
	if (c->config == nullptr) {
		dialer_run(&dialer);
		return;
	}
	const struct arrivals_sum before = ask_muxes(cli, c);
	note_routes(cli, c);
	outside_examine(cli, c);
	c->is_unused = before.is_whole && before.n_packets == 0;
	c->may_miss_nat = ip_addr_is_unspecified(client) && before.pps > BUSY_PPS;
	dial_captured(cli, &dialer, c->may_miss_nat ? &c->local : client);
	if (cli_connect(cli) != STATUS_DONE)
		return;
	const struct arrivals_sum after = ask_muxes(cli, c);
	c->has_no_arrivals = before.is_whole && after.is_whole && after.n_packets == before.n_packets;
	if (after.n_packets > before.n_packets) // as by a static route, which a mux learns of from the first packet
		c->is_unannounced = false;
	c->has_limit_drops =
		before.is_whole && after.is_whole ? after.n_over_limits > before.n_over_limits : after.is_limited;
	if (cli->nodes.n > 0)
		explain_all(cli, c, ip_addr_is_unspecified(client) ? &c->local : client);
	replace_vias(&cli->state, c);
	note_servers(&cli->state, c);
}
