#include "manager/cli/commands/host_drain.h"

#include <string.h>

#include "common/io/clock.h"
#include "common/model/objects/machine.h"
#include "common/model/schema.h"
#include "manager/cli/commands/version_commands.h"
#include "manager/cli/views/dip_drain.h"

enum status host_drain_fetch(struct cli *cli, const char *host)
{
	const enum status status =
		cli_query_both(cli, query_name(OBJECT_HOST, QUERY_KEY, host, 0), query_name(OBJECT_DIP, QUERY_HOST, host, 0));
	if (status != STATUS_DONE || (text_is_name(host) && store_lookup_host(&cli->state, host) != NULL))
		return status;
	cli_complain("host: no host \"%.80s\" is known", host);
	return STATUS_REFUSED;
}

static enum status set_drain(struct cli *cli, const char *host, enum host_drain drain, uint64_t *ret_version)
{
	struct change put = { .key = object_key_of_name(OBJECT_HOST, host), .node = *store_lookup_host(&cli->state, host) };
	put.node.drain = (uint8_t)drain;
	return cli_send_change(cli, &put, ret_version);
}

enum status host_drain_note_evacuation(struct cli *cli, const char *host)
{
	uint64_t version;
	if (cli->state.schema < SCHEMA_SERVED || store_lookup_host(&cli->state, host)->drain != HOST_IN_SERVICE)
		return STATUS_DONE;
	return set_drain(cli, host, HOST_EVACUATED, &version);
}

// ---- drain ----

static struct drain_target target_of(const struct dip_info *dip)
{
	return (
		struct drain_target){ .dip = dip->dip, .key = object_key_of_addr(OBJECT_DRAIN, &dip->dip), .host = dip->host };
}

// A VIP that still sends the DIP new connections; NULL: none.
static const struct vip_config *find_sender(const struct store *state, const struct ip_addr *dip)
{
	for (uint32_t i = 0; i < state->vips.n; i++) {
		const struct vip_config *vip = store_vip(state, i);
		const bool is_balanced = drain_is_in_endpoint(vip, dip) && store_lookup_drain(state, dip, &vip->vip) == NULL;
		if ((is_balanced || ip_addr_equal(&vip->vm.dip, dip)) && !store_is_disowned(state, &vip->vip, dip))
			return vip;
	}
	return NULL;
}

static enum status list_serving(struct cli *cli, const char *host, json_t *dips)
{
	char text[2][IP_ADDR_TEXT_BYTES];
	for (uint32_t i = 0; i < cli->state.dips.n; i++) {
		const struct dip_info dip = *store_dip(&cli->state, i);
		if (strcmp(dip.host, host) != 0)
			continue;
		const enum status status = cli_query_more(cli, query_addr(OBJECT_VIP, QUERY_DIP, &dip.dip, 0));
		if (status != STATUS_DONE)
			return status;
		const struct vip_config *vip = find_sender(&cli->state, &dip.dip);
		if (vip == NULL)
			continue;
		cli_complain("warning: %s of %s %s still gets new connections of VIP %s: %s", ip_addr_format(&dip.dip, text[0]),
		             dip_info_is_machine(&dip) ? "server" : "VM", dip.vm, ip_addr_format(&vip->vip, text[1]),
		             ip_addr_equal(&vip->vm.dip, &dip.dip) ? "it has the whole VIP"
		                                                   : "it is the last DIP of an endpoint");
		json_array_append_new(dips, json_from_addr(&dip.dip));
	}
	return STATUS_DONE;
}

// All DIPs drain at the same time, so waiting for one after the other takes as long as the slowest.
static enum status wait_for_dips(struct cli *cli, const char *host, uint64_t version, enum drain_end *end)
{
	char text[IP_ADDR_TEXT_BYTES];
	const uint64_t began_ms = clock_ms(CLOCK_MONOTONIC);
	for (uint32_t i = 0; i < cli->state.dips.n && *end != DRAIN_TIMEOUT; i++) {
		struct drain_target t = target_of(store_dip(&cli->state, i));
		struct drain_outcome outcome;
		if (strcmp(t.host, host) != 0 || drain_target_lookup(&cli->state, &t) == NULL)
			continue;
		if (!cli->options->is_json)
			printf("waiting for %s\n", ip_addr_format(&t.dip, text));
		t.waited_ms = clock_ms(CLOCK_MONOTONIC) - began_ms;
		const enum status status = drain_wait(cli, &t, version, &outcome);
		if (status != STATUS_DONE)
			return status;
		*end = outcome.end > *end ? outcome.end : *end;
	}
	return STATUS_DONE;
}

static enum status wait_for_host(struct cli *cli, const char *host, uint64_t version, json_t *report)
{
	enum drain_end end = DRAIN_EMPTY;
	if (json_array_size(json_object_get(report, "serving")) > 0) {
		cli_complain("host drain: cannot wait while VMs get new connections; move them, or add DIPs. %s stays drained",
		             host);
		return STATUS_REFUSED;
	}
	const enum status status = wait_for_dips(cli, host, version, &end);
	if (status != STATUS_DONE)
		return status;
	json_object_set_new(report, "end", json_string(drain_end_name(end)));
	if (end == DRAIN_TIMEOUT)
		cli_complain("host drain: %s may still have connections after %u s, and stays drained", host,
		             cli->options->wait_ms / 1000);
	else if (!cli->options->is_json)
		puts(end == DRAIN_EMPTY ? "no connection is left" : "the drain time has passed");
	return end == DRAIN_TIMEOUT ? STATUS_UNREACHABLE : STATUS_DONE;
}

enum status drain_host(struct cli *cli, const char *host)
{
	uint64_t version = 0;
	enum status status = host_drain_fetch(cli, host);
	if (status == STATUS_DONE && cli->state.schema < SCHEMA_SERVED) {
		cli_complain("host drain: needs `anantactl cluster finalize`; until then, use `anantactl host evacuate %s`",
		             host);
		return STATUS_REFUSED;
	}
	if (status == STATUS_DONE)
		status = set_drain(cli, host, HOST_DRAINED, &version);
	if (status != STATUS_DONE)
		return status;
	if (!cli->options->is_json)
		printf("host %s drained (version %llu)\n", host, (unsigned long long)version);
	(void)fflush(stdout);
	json_t *report = json_pack("{s:s, s:s, s:I, s:[]}", "host", host, "result", "drained", "version",
	                           (json_int_t)version, "serving");
	status = host_drain_fetch(cli, host);
	if (status == STATUS_DONE)
		status = list_serving(cli, host, json_object_get(report, "serving"));
	if (status == STATUS_DONE && options_has(cli->options, OPTION_WAIT))
		status = wait_for_host(cli, host, version, report);
	if (cli->options->is_json)
		cli_print_json(report);
	else
		json_decref(report);
	return status;
}

// ---- undrain ----

// An evacuation by 0.2.0, or before the cluster was finalized, has left only the drains of the DIPs.
static enum status undrain_dips(struct cli *cli, const char *host, uint64_t *version)
{
	enum status status = STATUS_DONE;
	for (uint32_t i = 0; status == STATUS_DONE && i < cli->state.dips.n; i++) {
		const struct dip_info *dip = store_dip(&cli->state, i);
		const struct store_mark *drain = store_lookup_evacuation(&cli->state, &dip->dip);
		if (drain != NULL && strcmp(dip->host, host) == 0)
			status = cli_send_change(cli, &(struct change){ .key = drain->key, .is_delete = true }, version);
	}
	return status;
}

enum status undrain_host(struct cli *cli, const char *host)
{
	enum status status = host_drain_fetch(cli, host);
	if (status != STATUS_DONE)
		return status;
	uint64_t version = cli->state.version;
	if (store_lookup_host(&cli->state, host)->drain != HOST_IN_SERVICE)
		status = set_drain(cli, host, HOST_IN_SERVICE, &version);
	else
		status = undrain_dips(cli, host, &version);
	if (status != STATUS_DONE)
		return status;
	return report_change(cli, "host", host, version != cli->state.version ? "undrained" : "unchanged", version, NULL);
}
