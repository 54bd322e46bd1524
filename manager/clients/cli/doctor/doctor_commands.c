// anantactl doctor: what is wrong, and how to repair it; of the cluster, or of this machine.
#include <stdcountof.h>
#include <string.h>
#include <unistd.h>

#include "common/base/scope.h"
#include "manager/clients/cli/bundle/bundle.h"
#include "manager/clients/cli/doctor/cluster_checks.h"
#include "manager/clients/cli/doctor/local_checks.h"
#include "manager/clients/cli/doctor/reply_test.h"
#include "manager/clients/api/status/gather.h"
#include "manager/clients/cli/status/status_view.h"

#define ANSWER_MS 2000 // the time that other machines have to answer

static enum status print_and_end_report(const struct cli *cli, struct report *report)
{
	const enum status status = report->n_bad > 0 ? STATUS_WRONG : STATUS_DONE;
	if (cli->options->is_json)
		cli_print_json(json_incref(report->lines));
	else
		report_print(report, status_view_has_colours(), stdout);
	report_end(report);
	return status;
}

// If this machine is one of several servers, it can find a filter before the first client fails.
static void test_replies(const struct node_list *nodes, struct report *report)
{
	char text[IP_ADDR_TEXT_BYTES];
	char repair[sizeof KEEP_AT_HOLDER + sizeof text];
	const bool has_peers = nodes != nullptr && nodes->n > 1 && nodes->items[1].role == ROLE_MUX; // muxes come first
	for (uint32_t i = 0; has_peers && i < nodes->n; i++) {
		const struct announce_status *a = &nodes->items[i].announce;
		const struct ip_addr *vip = &a->tunnelled_vip;
		if (ip_addr_is_unspecified(vip))
			continue;
		const struct ip_addr *source =
			announce_is_on_link(ip_addr_is_v4(vip) ? &a->subnet : &a->subnet6, vip) ? vip : nullptr;
		const char *fault = reply_test_fault(reply_test_run(announce_own_addr(a, vip), source).verdict);
		if (fault == nullptr)
			continue;
		text_format(repair, sizeof repair, KEEP_AT_HOLDER, ip_addr_format(vip, text));
		report_add(report, "replies", CHECK_FAIL, repair, "%s", fault);
	}
}

static enum status examine_cluster(struct cli *cli)
{
	enum status status = cli_connect(cli);
	if (status != STATUS_DONE)
		return status;
	const struct client_config managers = cli_managers(cli);
	SCOPED(api_call_clear) struct api_call call = { .client = cli->client, .managers = &managers };
	SCOPED(gathering_fini) struct gathering g = {};
	if (gathering_init(&g, &call, GATHER_ALL) != 0)
		return cli_report(&call.err);
	struct report report;
	report_begin(&report);
	cluster_checks_run(&g.facts, &g.findings, &report);
	if (g.facts.live == nullptr)
		test_replies(g.facts.nodes, &report);
	status = print_and_end_report(cli, &report);
	return g.facts.state == nullptr ? STATUS_UNREACHABLE : status;
}

// A machine may have several programs. This checks the program whose configuration is named, or else all programs that
// have a configuration at the path that the packages use.
static enum status examine_machine(struct cli *cli, const char *operand)
{
	static const char *const usual[] = { "/etc/ananta/manager.json", "/etc/ananta/mux.json", "/etc/ananta/agent.json" };
	const char *const *paths = operand != nullptr ? &operand : usual;
	const size_t n = operand != nullptr ? 1 : countof(usual);
	uint32_t n_read = 0;
	struct report report;
	report_begin(&report);
	for (size_t i = 0; i < n; i++) {
		static struct machine machine;
		struct error err = {};
		if (operand == nullptr && access(paths[i], F_OK) != 0)
			continue;
		n_read++;
		if (machine_read(paths[i], &machine, &err) != 0) {
			report_add(&report, "configuration", CHECK_FAIL, "correct the file", "%s", err.text);
			continue;
		}
		report_add(&report, "configuration", CHECK_OK, nullptr, "%s", paths[i]);
		machine.timeout_ms = cli->options->timeout_ms < ANSWER_MS ? cli->options->timeout_ms : ANSWER_MS;
		local_checks_run(&machine, &report);
	}
	if (n_read > 0)
		return print_and_end_report(cli, &report);
	report_end(&report);
	cli_complain("doctor: no Ananta program has a configuration in /etc/ananta; name its FILE");
	return STATUS_USAGE;
}

static enum status run_doctor(struct cli *cli, const char *operand)
{
	if (options_has(cli->options, "--local"))
		return examine_machine(cli, operand);
	if (operand == nullptr)
		return examine_cluster(cli);
	cli_complain("doctor: FILE, a program's configuration, needs --local");
	return STATUS_USAGE;
}

// clang-format off
const struct command doctor_commands[] = {
	{ "doctor", nullptr, READS, TOPIC_OBSERVE,
	  "find faults and suggest repairs; with --local, check this machine and its programs' configuration",
	  "doctor --local", .run = run_doctor, .reads_copy = true, .reports_outage = true,
	  OPERANDS(OPTIONAL_OPERAND("FILE", VALUE_TEXT)),
	  OPTIONS(FLAG("--local", "check this machine, using FILE or the files in /etc/ananta")) },
	{ "report", nullptr, READS, TOPIC_OBSERVE,
	  "write a tar archive for a bug report, about the site and this machine, without keys or passwords",
	  "report bug.tar", .run = bundle_write, OPERANDS(OPTIONAL_OPERAND("FILE", VALUE_TEXT)),
	  OPTIONS(OPTION("--file", "FILE", VALUE_TEXT,
	                 "a program's configuration, instead of those in /etc/ananta. May be repeated", .letter = 'f',
	                 .is_many = true)) },
	{ 0 },
};
// clang-format on
