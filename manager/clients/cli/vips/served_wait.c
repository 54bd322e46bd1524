#include "manager/clients/cli/vips/served_wait.h"

#include <string.h>
#include <sys/param.h>

#include "common/base/scope.h"
#include "common/model/value_text.h"
#include "manager/clients/api/facts/mux_verdict.h"
#include "common/model/conditions/conditions.h"
#include "common/model/objects/machine.h"
#include "manager/clients/cli/shell/change_report.h"
#include "manager/clients/cli/shell/ack_wait.h"
#include "manager/clients/cli/shell/member_names.h"
#include "manager/clients/cli/shell/polling.h"
#include "manager/clients/api/facts/dip_health.h"
#include "manager/clients/api/facts/host_nodes.h"
#include "manager/clients/api/facts/vip_arrivals.h"
#include "manager/clients/api/facts/vip_verdict.h"

#define FIRST_PAUSE_MS 50
#define LONGEST_PAUSE_MS 400
#define FIRST_PROBES_MS 550 // agents spread their first probes over 500 ms
#define PROBE_REPORT_MS 150 // from the end of a probe until the state has its result
#define QUIET_MS 1500 // after this time, the command prints the reason for its wait

static bool is_announced(const struct node_list *muxes, const struct store *state, const struct vip_config *vip)
{
	for (uint32_t i = 0; i < muxes->n; i++)
		if (mux_verdict_of(&muxes->items[i], state, vip) == VERDICT_ANNOUNCES)
			return true;
	return false;
}

// A holder that still probes answers for the VIP already, but may yet find that another machine has the address.
static bool is_being_probed(const struct node_list *muxes)
{
	for (uint32_t i = 0; i < muxes->n; i++)
		if (muxes->items[i].arrivals.is_held && muxes->items[i].arrivals.is_probing)
			return true;
	return false;
}

// Returns true while a mux's first probes of the VIP's route or of its DIPs have no outcome.
static bool is_being_tested(const struct node_list *muxes)
{
	for (uint32_t i = 0; i < muxes->n; i++)
		if (muxes->items[i].arrivals.is_testing)
			return true;
	return false;
}

// Finds the causes that waiting does not remove.
static int check_prospects(const struct cli *cli, const struct ip_addr *vip, struct error *err)
{
	const struct node_list *muxes = &cli->nodes;
	const struct vip_config *config = store_lookup_vip(&cli->state, vip);
	bool is_possible = muxes->n == 0;
	for (uint32_t i = 0; i < muxes->n; i++) {
		const struct node_status *mux = &muxes->items[i];
		is_possible |= mux_verdict_has_means(mux_verdict_of(mux, &cli->state, config));
		const struct trouble *conflict = mux_verdict_find_conflict(mux, vip);
		if (conflict != nullptr)
			return error_set(err, ERR_UNAVAILABLE, "%s. Delete the VIP, and create it with another --address",
			                 conflict->cause);
	}
	return is_possible ? 0 : error_set(err, ERR_UNAVAILABLE, "no mux can announce %s", IP_ADDR_TEXT(vip));
}

// Reads the VIP into cli->state. Sets *ret_missing to the reason why the VIP is not served yet, or to NULL.
static int read_progress(struct cli *cli, const struct ip_addr *vip, uint64_t version, const char **ret_missing,
                         struct error *err)
{
	struct wait_reply acks = {};
	store_fini(&cli->state);
	TRY(client_wait(cli->client, version, LONGEST_PAUSE_MS, &acks, err));
	TRY(vip_arrivals_ask(cli->client, vip, &cli->nodes, err));
	TRY(client_query(cli->client, query_addr(OBJECT_VIP, QUERY_KEY, vip, WITH_DIPS), &cli->state, err));
	const struct vip_config *config = store_lookup_vip(&cli->state, vip);
	if (config == nullptr)
		return error_set(err, ERR_NOT_FOUND, "somebody has deleted it again");
	const struct vip_health h = vip_health_of(&cli->state, config);
	if (h.away == nullptr && !h.is_withdrawn && !is_announced(&cli->nodes, &cli->state, config))
		*ret_missing = "no mux announces it";
	else
		*ret_missing = acks.is_done ? nullptr : "not all muxes and agents have it";
	return 0;
}

// The counters cover all probes of the host, and a tenant sees none of them.
static bool may_be_probing(const struct node_status *host)
{
	const uint64_t n_begun = counter_value(host->counters, host->n_counters, "probes_begun", 0);
	uint64_t n_ended = counter_value(host->counters, host->n_counters, "probes_succeeded", 0);
	n_ended += counter_value(host->counters, host->n_counters, "probes_failed", 0);
	n_ended += counter_value(host->counters, host->n_counters, "probes_not_made", 0);
	return n_begun == 0 || n_begun > n_ended;
}

static bool may_any_host_be_probing(struct cli *cli)
{
	SCOPED(node_list_fini) struct node_list hosts = {};
	if (client_get_hosts_of(cli->client, &cli->state, &hosts, &(struct error){}) != 0)
		return true;
	for (uint32_t i = 0; i < hosts.n; i++)
		if (!node_is_unreachable(&hosts.items[i]) && may_be_probing(&hosts.items[i]))
			return true;
	return false;
}

// A silent backend fails its first probe only at the probe's timeout.
static int await_first_probes(struct cli *cli, const struct ip_addr *vip, uint64_t version, uint32_t limit_ms,
                              struct error *err)
{
	const char *missing = nullptr;
	uint32_t timeout_ms = 1;
	TRY(read_progress(cli, vip, version, &missing, err));
	const struct vip_config *config = store_lookup_vip(&cli->state, vip);
	for (uint32_t i = 0; i < config->n_endpoints; i++)
		timeout_ms = MAX(timeout_ms, config->endpoints[i].probe.timeout_ms);
	clock_sleep(FIRST_PROBES_MS);
	struct polling polling = polling_begin(FIRST_PAUSE_MS, LONGEST_PAUSE_MS, MIN(timeout_ms, limit_ms));
	while (may_any_host_be_probing(cli))
		if (!polling_pause(&polling))
			break;
	clock_sleep(PROBE_REPORT_MS);
	return 0;
}

static enum status report_failed_wait(struct error *err)
{
	(void)error_prefix(err, "the VIP is created, but may not be served: ");
	return cli_report(err);
}

// Warns of each faulty DIP, and of the standbys of an endpoint that no DIP serves.
static void warn_of_servers(const struct store *state, const struct vip_config *vip, json_t *warnings)
{
	char text[DIP_HEALTH_TEXT_BYTES];
	const char *repair = nullptr;
	for (const struct endpoint *e = vip->endpoints; e < vip->endpoints + vip->n_endpoints; e++) {
		const struct endpoint_verdict v = vip_health_of_endpoint(state, vip, e);
		for (uint32_t i = 0; i < e->n_dips; i++) {
			const struct dip_health h = dip_health_of_backend(state, &vip->vip, e, &e->dips[i]);
			if (h.is_standby && !endpoint_is_down(&v))
				continue;
			if (h.unhealthy != nullptr || h.gone != nullptr || h.closed != nullptr)
				json_array_append_new(warnings, json_sprintf("%s: %s", IP_ADDR_TEXT(&e->dips[i].dip),
				                                             dip_health_format(&h, false, text)));
			if (h.is_standby && repair == nullptr)
				repair = DIP_HEALTH_STANDBY_REPAIR;
			else if (!h.is_standby && h.unhealthy != nullptr &&
			         dip_info_is_machine(store_lookup_dip(state, &e->dips[i].dip)))
				repair = DIP_HEALTH_SERVER_REPAIR;
		}
	}
	if (repair != nullptr)
		json_array_append_new(warnings, json_string(repair));
}

static void report_verdict(const struct cli *cli, const struct vip_config *vip, json_t *document)
{
	char text[VIP_VERDICT_TEXT_BYTES];
	const struct vip_facts facts = { &cli->state, &(struct traffic_findings){}, &cli->nodes, nullptr };
	const struct vip_verdict v = vip_verdict_of(&facts, vip);
	const bool is_served = v.state == VIP_STATE_REDUCED || v.state == VIP_STATE_HEALTHY;
	json_auto_t *warnings = document != nullptr ? json_incref(json_object_get(document, "warnings")) : json_array();
	warn_of_servers(&cli->state, vip, warnings);
	if (v.cause != nullptr) {
		json_array_append_new(warnings, json_string(vip_verdict_explain(&facts, &v, text)));
		json_array_append_new(warnings, json_string(vip_verdict_advise(&facts, &v, text)));
	}
	if (document == nullptr)
		print_warnings(warnings);
	if (document != nullptr) {
		json_object_set_new(document, "served", json_boolean(is_served));
		json_object_set_new(document, "verdict", vip_verdict_make_json(&facts, &v));
		return;
	}
	const struct vip_health h = vip_health_of(&cli->state, vip);
	const char *addr = member_name_of_addr(&vip->vip, 0);
	const char *why = v.cause != nullptr ? vip_state_name(v.state) : vip_health_format(&h, text);
	if (is_served)
		printf("%s is served at %s\n", vip->name, addr);
	else
		printf("%s is not served yet (%s); its address is %s\n", vip->name, why, addr);
}

enum status served_wait(struct cli *cli, const struct ip_addr *vip, uint64_t version, bool awaits_probes,
                        json_t *document)
{
	const uint32_t limit_ms = cli->options->wait_ms != 0 ? cli->options->wait_ms : WAIT_DEFAULT_S * 1000;
	struct polling polling = polling_begin(FIRST_PAUSE_MS, LONGEST_PAUSE_MS, limit_ms);
	struct error err = {};
	const char *missing = nullptr;
	bool has_told = document != nullptr;
	bool has_reported_probes = document != nullptr;
	if (document != nullptr)
		json_object_set_new(document, "served", json_false());
	if (awaits_probes && await_first_probes(cli, vip, version, limit_ms, &err) != 0)
		return report_failed_wait(&err);
	do {
		if (read_progress(cli, vip, version, &missing, &err) != 0)
			return report_failed_wait(&err);
		if (missing == nullptr && !is_being_probed(&cli->nodes) && !is_being_tested(&cli->nodes))
			break;
		if (check_prospects(cli, vip, &err) != 0) {
			cli_complain("the VIP is created, but %s", member_names_in(err.text));
			return STATUS_UNREACHABLE;
		}
		if (missing == nullptr && is_being_probed(&cli->nodes) && !has_reported_probes) {
			fputs("checking that no other machine has this address, which takes about 4 s\n", stderr);
			has_reported_probes = true;
		}
		if (missing != nullptr && !has_told && clock_ms(CLOCK_MONOTONIC) - polling.began_ms >= QUIET_MS) {
			fprintf(stderr, "waiting for up to %u s: %s yet\n", limit_ms / 1000, missing);
			has_told = true;
		}
	} while (polling_pause(&polling));
	if (missing == nullptr) { // also when the time ends before the probes do
		report_verdict(cli, store_lookup_vip(&cli->state, vip), document);
		return STATUS_DONE;
	}
	cli_complain("the VIP is created, but %s after %u s; `anantactl status` shows why", missing, limit_ms / 1000);
	return STATUS_UNREACHABLE;
}
