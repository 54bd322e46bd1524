// Operands and options that mean the same in the commands of several files.
#pragma once

#include "manager/clients/cli/shell/command_row.h"

#define WORDS_OF_COMMUNITIES "no-export|no-advertise|no-export-subconfed|no-peer|blackhole|graceful-shutdown"
#define WORDS_OF_PROTOCOLS "tcp|udp|icmp|icmp6"
#define WORDS_OF_ROLES "manager|mux|agent|gateway"

// clang-format off
#define OPERAND_VIP OPERAND("VIP", VALUE_VIP, .argument = "vip", .completion = OFFER_VIP)
#define OPERAND_VIP_PORT OPERAND("VIP:PORT", VALUE_VIP_PLACE, .completion = OFFER_VIP)
#define OPERAND_VM_HOST OPERAND("HOST", VALUE_HOST, .may_be_no_name = true)
#define OPTION_MEMBER_ADDRESS \
	OPTION("--address", "ADDRESS", VALUE_ADDRESS, \
	       "the VM's address in --network. By default it has one of each family")
#define OPTION_AGENT_SOCKET \
	OPTION("--agent-socket", "PATH", VALUE_TEXT, "go through the local agent, which needs no certificate")
#define OPTION_DIP OPTION("--dip", "ADDRESS", VALUE_DIP, "the VM's IP address", .completion = OFFER_DIP)
#define OPTION_DHCP_DNS \
	OPTION("--dns", "ADDRESS[,ADDRESS]", VALUE_TEXT, "the DNS servers that DHCP offers", .is_list = true, \
	       .on_empty = EMPTY_NEEDS_WORD)
#define OPTION_DHCP_GATEWAY \
	OPTION("--gateway", "ADDRESS/LENGTH", VALUE_TEXT, "the gateway and prefix length that DHCP offers")
#define OPTION_DIP_TENANT OPTION("--tenant", "NAME", VALUE_TEXT, "the DIP's tenant", .on_empty = EMPTY_CLEARS)
#define OPTION_DRY_RUN FLAG("--dry-run", "print the plan, and change nothing")
#define OPTION_EGRESS_BPS \
	OPTION("--egress-bps", "N", VALUE_NUMBER, \
	       "bits a second that the DIP may send, like 1.5G. 0: the site's limit")
#define OPTION_EGRESS_PPS \
	OPTION("--egress-pps", "N", VALUE_NUMBER, "packets a second that the DIP may send. 0: the site's limit")
#define OPTION_FILE \
	OPTION("--file", "FILE", VALUE_TEXT, "the input file, or \"-\" for standard input", .presence = REQUIRED, \
	       .letter = 'f', .is_many = true)
#define OPTION_FILE_IF_ANY \
	OPTION("--file", "FILE", VALUE_TEXT, "the input file, or \"-\" for standard input", .letter = 'f', \
	       .is_many = true)
#define OPTION_FIREWALL(presence_) \
	OPTION("--firewall", "closed|open", VALUE_TEXT, \
	       "whether a tenant's VM without security groups admits others. A new VM is closed", \
	       .presence = (presence_), .words = "closed|open")
#define OPTION_FORCE_ROTATION \
	FLAG("--force", "replace the issuer even if that locks out machines that cannot be renewed now")
#define OPTION_GROUPS \
	OPTION("--groups", "NAME,...", VALUE_OWN_GROUP, "the DIP's security groups", .is_list = true, \
	       .on_empty = EMPTY_CLEARS)
#define OPTION_IF_CLUSTER_VERSION \
	OPTION("--if-version", "N", VALUE_NUMBER, \
	       "refuse if the configuration has changed since this version of the site")
#define OPTION_INTERFACE OPTION("--interface", "NAME", VALUE_TEXT, "the VM's tap or veth on the host")
#define OPTION_KEEP_TOKENS \
	FLAG("--keep-tokens", "keep join tokens and access tokens, although the old issuer's holder may have made some")
#define OPTION_MAC \
	OPTION("--mac", "MAC", VALUE_TEXT, "the VM's MAC address. By default the agent learns it from the first frame")
#define OPTION_NETWORK \
	OPTION("--network", "NAME", VALUE_TEXT, "the VM's private network, as NAME or NAME@TENANT, instead of --dip")
#define OPTION_NEW_CA FLAG("--new-ca", "replace the CA too, by the one of --authority or else by a new one")
#define OPTION_SELECTOR \
	OPTION("--selector", "LABEL,...", VALUE_TEXT, \
	       "only VIPs whose labels match all of KEY=VALUE, KEY!=VALUE, KEY and !KEY, with commas between them", \
	       .is_list = true)
#define OPTION_SITE_AUTHORITY \
	OPTION("--authority", "DIR", VALUE_TEXT, "the CA's directory, by default /etc/ananta/authority")
#define OPTION_TAKE_OVER \
	FLAG("--take-over", "replace VIPs of another owner or name. An operator may also take a resting address")
#define OPTION_TO_VERSION OPTION("--to", "N", VALUE_NUMBER, "the version to restore", .presence = REQUIRED)
#define OPTION_VERBOSE FLAG("--verbose", "also print counters and internal identifiers")
#define OPTION_VERSION OPTION("--version", "N", VALUE_NUMBER, "show this earlier version")
#define OPTION_VHOST_USER \
	OPTION("--vhost-user", "PATH", VALUE_TEXT, "the VM's vhost-user socket, instead of --interface")
#define OPTION_VIA OPTION("--via", "ADDRESS", VALUE_ADDRESS, "the DIP's tunnel endpoint in the other address family")
#define OPTION_VIP OPTION("--vip", "ADDRESS", VALUE_VIP, "only this VIP", .completion = OFFER_VIP)
#define OPTION_WAIT OPTION("--wait", "SECONDS", VALUE_WAIT, "wait until the affected muxes and agents have the change")
#define OPTION_YES FLAG("--yes", "confirm a step that cannot be undone")
#define OPTIONS_BALANCE(presence_) \
	OPTION("--balance", "hash|load", VALUE_TEXT, \
	       "with load, a busy backend passes new TCP connections to one that has fewer (default: hash)", \
	       .presence = (presence_)), \
	OPTION("--max-connections", "N", VALUE_NUMBER, "the most open TCP connections of each backend", \
	       .presence = (presence_)), \
	OPTION("--max-client-connections", "N", VALUE_NUMBER, \
	       "the most open TCP connections of one client address at each backend", .presence = (presence_)), \
	OPTION("--min-backends", "N", VALUE_NUMBER, \
	       "backups get new connections while fewer other backends are eligible (default: 1)", .presence = (presence_))
#define OPTIONS_FAILOVER(presence_) \
	OPTION("--prefer", "SERVER|none", VALUE_MUX, \
	       "with --serve holder: the server that holds the address whenever it can serve", \
	       .presence = (presence_)), \
	OPTION("--sync-group", "NAME|none", VALUE_TEXT, \
	       "with --serve holder: a tenant's VIPs of one group have the same active server", .presence = (presence_)), \
	OPTION("--on-failover", "keep|close", VALUE_TEXT, \
	       "keep (the default) or close the connections of a backend that fails, or no longer has the serving role", \
	       .presence = (presence_)), \
	OPTION("--failback", "auto|manual", VALUE_TEXT, \
	       "when a better priority returns, it serves again (the default), or waits", .presence = (presence_)), \
	OPTION("--after-drain", "keep|close", VALUE_TEXT, \
	       "close: reset the connections that a backend still has when its drain time ends (default: keep)", \
	       .presence = (presence_)), \
	OPTION("--connection-log", "none|all", VALUE_TEXT, \
	       "all: agents log each connection that begins, ends or is refused (default: none)", .presence = (presence_)), \
	OPTION("--affinity", "none|client", VALUE_TEXT, \
	       "client: all connections from one address reach one backend (default: none)", .presence = (presence_)), \
	OPTION("--affinity-timeout", "SECONDS", VALUE_NUMBER, \
	       "with --affinity client: how long a backend keeps a client after its last connection", \
	       .argument = "affinity_timeout_s", .presence = (presence_)), \
	OPTION("--self-source", "link-local|vip", VALUE_TEXT, \
	       "the client address that a server sees if it reaches itself through the VIP (default: link-local)", \
	       .presence = (presence_)), \
	OPTION("--assign-address", "never|active", VALUE_TEXT, \
	       "for --as-is: put the VIP on an interface of each active server, as `vip create` does by default", \
	       .presence = (presence_))
#define OPTION_NO_PROMPT FLAG("--yes", "do not ask for confirmation on a terminal")
// clang-format on
