#include "manager/clients/cli/check/outside.h"

#include "common/base/memory.h"
#include "common/model/conditions/conditions.h"
#include "common/model/objects/machine.h"
#include "common/model/value_text.h"
#include "common/packet/headers.h"
#include "manager/clients/cli/doctor/reply_test.h"
#include "manager/clients/rpc/traffic_fetch.h"

static bool runs_on_server(const struct cli *cli, const struct check *c)
{
	for (uint32_t i = 0; i < cli->nodes.n; i++)
		if (ip_addr_equal(announce_own_addr(&cli->nodes.items[i].announce, &c->vip), &c->local))
			return !ip_addr_is_unspecified(&c->local);
	return dip_info_is_machine(store_lookup_dip(&cli->state, &c->local));
}

// Would the holder send connections to another server?
static bool has_remote_backend(const struct cli *cli, const struct check *c, const struct endpoint *e)
{
	for (uint32_t i = 0; !c->config->stays_at_holder && i < cli->nodes.n; i++) {
		const struct node_status *mux = &cli->nodes.items[i];
		for (uint32_t k = 0; mux->arrivals.is_held && k < e->n_dips; k++) {
			const struct dip_info *dip = store_lookup_dip(&cli->state, &e->dips[k].dip);
			if (dip != nullptr && strcmp(dip->host, mux->name) != 0)
				return true;
		}
	}
	return false;
}

// Without a probe, refused and unanswered clients may have met a service that has been started since.
static bool is_hidden_from_servers(const struct traffic_finding *f, const struct endpoint *e)
{
	if (f->key.protocol != e->protocol || f->key.port != e->port)
		return false;
	const bool is_at_backend = f->cause == FINDING_REFUSED || f->cause == FINDING_UNANSWERED;
	return f->cause == FINDING_NO_RETURN || (is_at_backend && e->probe.type != PROBE_NONE);
}

// Returns the cause of the finding, or FINDING_OTHER.
static enum finding_cause ask_leader(const struct cli *cli, struct check *c, const struct endpoint *e)
{
	static_assert(sizeof c->outside_fault >= TRAFFIC_FINDING_TEXT_BYTES, "a finding fits");
	struct traffic_findings all = {};
	struct error err = {};
	enum finding_cause cause = FINDING_OTHER;
	const bool is_known = traffic_fetch_findings(cli->client, &c->config->vip, &all, &err) == 0;
	for (uint32_t i = 0; is_known && i < all.n; i++) {
		const struct traffic_finding *f = &all.items[i];
		if (!is_hidden_from_servers(f, e))
			continue;
		cause = f->cause;
		traffic_finding_format(f, c->outside_fault);
		text_format(c->outside_advice, sizeof c->outside_advice, "To repair it, %s.",
		            fault_rows[traffic_finding_fault(f)].repair);
	}
	memory_free(all.items);
	return cause;
}

void outside_examine(const struct cli *cli, struct check *c)
{
	const struct endpoint *e = vip_config_match_endpoint(c->config, c->protocol, c->port);
	if (e == nullptr || !runs_on_server(cli, c))
		return;
	const enum finding_cause cause = ask_leader(cli, c, e);
	if (!has_remote_backend(cli, c, e) || c->protocol != IP_PROTO_TCP)
		return;
	const char *fault = reply_test_fault(reply_test_run(&c->local, &c->vip).verdict);
	if (fault != nullptr)
		text_copy(c->outside_fault, sizeof c->outside_fault, fault);
	if (fault != nullptr || cause == FINDING_NO_RETURN)
		text_format(c->outside_advice, sizeof c->outside_advice, "Open the filters, or " KEEP_AT_HOLDER ".",
		            IP_ADDR_TEXT(&c->vip));
}
