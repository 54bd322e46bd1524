// anantactl check: opens connections to a VIP, and says how far they came.
#include <sys/random.h>
#include <unistd.h>

#include "common/model/typed_port.h"
#include "common/packet/headers.h"
#include "manager/clients/cli/check/check_view.h"
#include "manager/clients/cli/check/follow.h"
#include "manager/clients/cli/shell/member_names.h"
#include "manager/clients/cli/shell/shared_rows.h"

#define COUNT_LEAST 20 // by default
#define COUNT_PER_DIP 8 // with equal weights, a given DIP is then missed once in 3,000 checks
#define SECONDS 3
#define SECONDS_MAX 60

static int read_target(const struct options *o, const char *operand, struct check *c, struct error *err)
{
	const char *protocol = options_get(o, "--protocol");
	struct typed_host host;
	if (typed_host_parse(operand, &host, nullptr) != 0 || typed_host_port(&host) == 0 || !ip_addr_is_usable(&host.addr))
		return error_set(err, ERR_INVALID,
		                 "needs a VIP and a port, like web:80, 203.0.113.10:80 or [2001:db8::10]:80, got \"%.60s\"",
		                 operand);
	c->vip = host.addr;
	c->port = typed_host_port(&host);
	c->protocol = host.protocol;
	if (protocol != nullptr && (typed_protocol_parse(protocol, &c->protocol, nullptr) != 0 ||
	                            (c->protocol != IP_PROTO_TCP && c->protocol != IP_PROTO_UDP)))
		return error_set(err, ERR_INVALID, "--protocol: must be tcp or udp, got \"%.40s\"", protocol);
	if (host.protocol != 0 && host.protocol != c->protocol)
		return error_set(err, ERR_INVALID, "--protocol: contradicts \"%.60s\"", operand);
	return 0;
}

// The protocol and the count stay 0 unless they are given.
static enum status read_arguments(const struct cli *cli, const char *operand, struct check *c, struct ip_addr *client)
{
	const char *client_text = options_get(cli->options, "--client");
	struct error err = {};
	uint64_t count = c->n;
	uint64_t seconds = SECONDS;
	if (read_target(cli->options, operand, c, &err) != 0 ||
	    options_get_number(cli->options, "--count", 1, CHECK_COUNT_MAX, &count, &err) != 0 ||
	    options_get_number(cli->options, "--seconds", 1, SECONDS_MAX, &seconds, &err) != 0) {
		cli_complain("check: %s", err.text);
		return STATUS_USAGE;
	}
	if (client_text != nullptr && cli_parse_addr("--client", client_text, client) != STATUS_DONE)
		return STATUS_USAGE;
	if (client_text != nullptr && !ip_addr_is_same_family(client, &c->vip)) {
		cli_complain("check: --client and the VIP are of different families");
		return STATUS_USAGE;
	}
	c->n = (uint32_t)count;
	c->timeout_ms = (uint32_t)seconds * 1000;
	return STATUS_DONE;
}

static void choose_defaults(struct check *c)
{
	const struct endpoint *tcp =
		c->config != nullptr ? vip_config_match_endpoint(c->config, IP_PROTO_TCP, c->port) : nullptr;
	const struct endpoint *udp =
		c->config != nullptr ? vip_config_match_endpoint(c->config, IP_PROTO_UDP, c->port) : nullptr;
	if (c->protocol == 0)
		c->protocol = tcp == nullptr && udp != nullptr ? IP_PROTO_UDP : IP_PROTO_TCP;
	const struct endpoint *e = c->protocol == IP_PROTO_TCP ? tcp : udp;
	const uint32_t n = e != nullptr ? COUNT_PER_DIP * e->n_dips : 0;
	if (c->n == 0)
		c->n = n < COUNT_LEAST ? COUNT_LEAST : n < CHECK_COUNT_MAX ? n : CHECK_COUNT_MAX;
	if (getrandom(&c->token, sizeof c->token, GRND_NONBLOCK) < 0)
		c->token = (uint32_t)getpid();
}

static enum status check_vip(struct cli *cli, const char *operand)
{
	struct check c = {};
	struct check_verdict verdict;
	struct ip_addr client = {};
	if (read_arguments(cli, operand, &c, &client) != STATUS_DONE)
		return STATUS_USAGE;
	if (cli_query(cli, query_addr(OBJECT_VIP, QUERY_KEY, &c.vip, WITH_DIPS)) != STATUS_DONE)
		error_set(&c.blind, ERR_UNAVAILABLE, "the managers could not be asked, so this is only what the client saw");
	c.config = store_match_vip(&cli->state, &c.vip);
	if (c.config == nullptr && c.blind.code == 0) {
		cli_complain("check: %s is not configured; `anantactl vip list` shows the VIPs that are",
		             member_name_of_addr(&c.vip, 0));
		return STATUS_REFUSED;
	}
	if (c.config != nullptr && c.config->is_private) {
		cli_complain(
			"check: only members of its network reach %s; `anantactl explain MEMBER VIP:PORT` traces their packets",
			member_name_of_addr(&c.vip, 0));
		return STATUS_REFUSED;
	}
	choose_defaults(&c);
	check_follow(cli, &c, &client);
	check_evaluate(&c, &verdict);
	if (cli->options->is_json)
		cli_print_json(check_view_json(&c, &verdict));
	else
		check_view_print(&c, &verdict, stdout);
	return verdict.is_well ? STATUS_DONE : STATUS_WRONG;
}

// clang-format off
const struct command connection_commands[] = {
	{ "check", nullptr, READS, TOPIC_OBSERVE,
	  "open connections from this machine and show how far they get; exit code 5 if any fails", "check 203.0.113.10:80",
	  .run = check_vip, OPERANDS(OPERAND_VIP_PORT),
	  OPTIONS(OPTION("--protocol", "PROTOCOL", VALUE_TEXT,
	                 "tcp or udp. By default TCP, or UDP if the port serves only that", .words = "tcp|udp"),
	          OPTION("--client", "ADDRESS", VALUE_ADDRESS, "this machine's public address, if it is behind NAT"),
	          OPTION("--seconds", "N", VALUE_NUMBER, "the timeout of each connection: 3 by default, at most 60"),
	          OPTION("--count", "N", VALUE_NUMBER,
	                 "the number of connections, at most 100. By default 8 for each backend, and at least 20")) },
	{ 0 },
};
// clang-format on
