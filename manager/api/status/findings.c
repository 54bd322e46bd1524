#include "manager/api/status/findings.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "manager/api/status/judges.h"

#define FAIL SEVERITY_FAIL
#define WARN SEVERITY_WARN
#define LOOK_THERE "run `anantactl doctor --local` there to see whether the program is stopped or cut off"

// The worst first. The last row is of troubles that a newer program has.
static const struct finding_kind findings_kinds[] = {
	{ "no-manager", FAIL, SUBJECT_MANAGERS,
	  "start ananta-manager; check --managers, and that its port is open from here" },
	{ "no-leader", FAIL, SUBJECT_MANAGERS,
	  "more than half of the managers must run and reach each other's raft addresses: `anantactl doctor --local` on "
	  "each checks that" },
	{ "no-answer", FAIL, SUBJECT_MANAGERS,
	  "try again; `anantactl cluster status --verbose` shows the leader's queues" },
	{ "restore-needed", FAIL, SUBJECT_MANAGERS,
	  "run `anantactl cluster restore FILE`; the nodes serve their old state until then" },
	{ "foreign-nodes", FAIL, SUBJECT_MANAGERS,
	  "`anantactl events` names the nodes; if they belong elsewhere, correct `managers` in their configuration" },
	{ "no-mux", FAIL, SUBJECT_MUXES, "start a mux, or end its drain with `anantactl mux undrain`" },
	{ "vip-unannounced", FAIL, SUBJECT_VIPS,
	  "use \"announce\": \"segment\" inside the muxes' subnet, and BGP outside it: docs/guides/segment.md" },
	{ "vip-conflict", FAIL, SUBJECT_ADDRESSES,
	  "give the VIP or that machine another address. Only the servers of an as_is endpoint may have its VIP on lo" },
	{ "endpoint-down", FAIL, SUBJECT_VIPS,
	  "attach the DIPs with `anantactl host attach`, or fix the cause of their failed probes" },
	{ "vip-withdrawn", FAIL, SUBJECT_VIPS, "repair or add a DIP, and the muxes announce the VIP again" },
	{ "vm-down", FAIL, SUBJECT_VIPS,
	  "start or attach the VM, or give the VIP to another one with `anantactl vip give`" },
	{ "clients-refused", FAIL, SUBJECT_VIPS,
	  "correct the DIP's port in the VIP's document, or start the service on the DIP's address" },
	{ "clients-unanswered", FAIL, SUBJECT_VIPS,
	  "check that the server or VM runs, has its address and a default route, and that its firewall opens the port" },
	{ "no-return-path", FAIL, SUBJECT_VIPS,
	  "let the routers accept the VIP as a source from hosts (uRPF, filters), and check the host's gateway" },
	{ "port-blocked", FAIL, SUBJECT_VIPS,
	  "add a rule for the DIP's port, not the VIP's, to one of its security groups" },
	{ "dip-limited", FAIL, SUBJECT_VIPS,
	  "raise the DIP's egress limit or the agent's flow limits, or add DIPs on other hosts" },
	{ "vip-limited", FAIL, SUBJECT_VIPS,
	  "raise limits.pps, limits.bps, limits.syn_per_s or limits.burst_ms in the VIP's document" },
	{ "not-announced", FAIL, SUBJECT_BGP,
	  "add \"bgp\" to the host's /etc/ananta/agent.json, or apply the VIP without vm.direct" },
	{ "network-broken", FAIL, SUBJECT_OTHERS, "remove what another program has put in its place on that machine" },
	{ "isolated", FAIL, SUBJECT_BGP,
	  "repair the BGP sessions of the mux: `birdc show protocols` there has the details" },
	{ "bird-down", FAIL, SUBJECT_BGP, "start BIRD on the mux: `systemctl restart bird`; its log says why it stopped" },
	{ "no-gateway", FAIL, SUBJECT_GATEWAYS,
	  "make the router answer ARP or Neighbor Discovery, or correct `gateways` in the node's configuration" },
	{ "duplicate-address", FAIL, SUBJECT_ADDRESSES, "remove the address from one of the two machines" },
	{ "route-missing", FAIL, SUBJECT_ROUTES, "give the routers a route for the host's DIPs via the host" },
	{ "path-broken", FAIL, SUBJECT_PATHS,
	  "let IP protocols 4 and 41 pass between muxes and hosts: routers, switches and firewalls. The host also needs a "
	  "gateway for each of its address families" },
	{ "host-gone", FAIL, SUBJECT_HOSTS, LOOK_THERE ". If the machine is retired, run `anantactl host remove`" },
	{ "mux-lossy", FAIL, SUBJECT_PATHS,
	  "check the mux's load, NIC, cable and switch port; `anantactl mux drain` takes it out of service" },
	{ "host-lossy", FAIL, SUBJECT_PATHS,
	  "check the host's load, NIC, cable and switch port; `anantactl host drain` takes it out of service" },
	{ "path-lossy", FAIL, SUBJECT_PATHS,
	  "check the error and drop counters of the links between the mux and the host" },
	{ "snat-exhausted", FAIL, SUBJECT_VIPS,
	  "raise snat.max_ports_per_dip, add a VIP, or let the VM reuse connections; see `anantactl snat show`" },
	{ "large-packets-lost", FAIL, SUBJECT_PATHS,
	  "raise the MTU of the links between muxes and hosts to at least that of the uplinks" },
	{ "bgp-down", FAIL, SUBJECT_BGP,
	  "compare address, AS number and password with the router's; TCP port 179 must be open" },
	{ "bfd-down", FAIL, SUBJECT_BGP, "enable BFD on the router; UDP port 3784 must be open" },
	{ "mux-down", FAIL, SUBJECT_MUXES, LOOK_THERE },
	{ "mux-withdrawn", FAIL, SUBJECT_MUXES, "see the mux's log: it is not applying the managers' updates" },
	{ "disk-full", FAIL, SUBJECT_MANAGERS, "make room on the disk that holds the manager's data_dir" },
	{ "certificate-expired", FAIL, SUBJECT_CERTIFICATES, "issue a new one with `anantactl pki issue`" },
	{ "attachment-undone", FAIL, SUBJECT_HOSTS,
	  "the host needs this interface itself: attach the DIP to the VM's own, or detach it" },
	{ "start-refused", FAIL, SUBJECT_HOSTS,
	  "the VM started without a leader: stop it, or remove the cause of the refusal" },
	{ "interface-refused", FAIL, SUBJECT_HOSTS,
	  "attach the DIP to the VM's own interface: `anantactl host attach --interface`" },
	{ "refused", FAIL, SUBJECT_CERTIFICATES,
	  "issue a matching certificate with `anantactl pki issue`; `anantactl doctor --local` there checks it" },
	{ "", FAIL, SUBJECT_OTHERS, "see the events and the log of the program" },
	{ "dips-down", WARN, SUBJECT_VIPS,
	  "attach the DIPs with `anantactl host attach`, or fix the cause of their failed probes" },
	{ "uplink-degraded", WARN, SUBJECT_OTHERS,
	  "repair the cable, the switch port or the bond before the other link fails: docs/guides/uplinks.md" },
	{ "host-away", WARN, SUBJECT_HOSTS, LOOK_THERE },
	{ "host-awaited", WARN, SUBJECT_HOSTS,
	  "start ananta-agent there, with the name and address that `anantactl host show` prints" },
	{ "fail-static", WARN, SUBJECT_HOSTS, "check the network between the managers and the hosts" },
	{ "manager-down", WARN, SUBJECT_MANAGERS,
	  "start ananta-manager there, or replace it: docs/guides/cluster-members.md" },
	{ "card-reset", WARN, SUBJECT_OTHERS,
	  "if it lasts or recurs, see the kernel's log for the NIC's physical function" },
	{ "mtu-too-small", WARN, SUBJECT_PATHS,
	  "raise the MTU of the link, or lower `mtu` in the node's configuration to it" },
	{ "network-changed", WARN, SUBJECT_OTHERS,
	  "tell the machine's network tools to leave it alone: docs/guides/other-software.md" },
	{ "mux-overloaded", WARN, SUBJECT_MUXES, "find the busiest VIPs, give the mux more workers, or add muxes" },
	{ "vip-away", WARN, SUBJECT_VIPS, "when the flood is over: `anantactl vip restore`" },
	{ "pool-full", WARN, SUBJECT_VIPS, "add addresses with `anantactl pool set`, or delete VIPs" },
	{ "segment-parted", WARN, SUBJECT_MUXES,
	  "let UDP port 7405 pass between the muxes, and check the switch for port isolation" },
	{ "mld-failed", WARN, SUBJECT_MUXES, "switch MLD snooping off on the segment, or announce some IPv6 VIPs by BGP" },
	{ "mux-unused", WARN, SUBJECT_ECMP,
	  "make the routers spread traffic over all routes of a VIP (ECMP, BGP multipath)" },
	{ "clock-differs", WARN, SUBJECT_CLOCKS, "run chrony or systemd-timesyncd on all machines" },
	{ "certificate-ends", WARN, SUBJECT_CERTIFICATES, "issue a new one with `anantactl pki issue`" },
};

#define N_KINDS (sizeof findings_kinds / sizeof *findings_kinds)

const struct finding_kind *findings_lookup_kind(const char *what)
{
	const struct finding_kind *unknown = NULL;
	for (size_t i = 0; i < N_KINDS; i++) {
		if (strcmp(findings_kinds[i].what, what) == 0)
			return &findings_kinds[i];
		if (findings_kinds[i].what[0] == '\0')
			unknown = &findings_kinds[i];
	}
	return unknown;
}

const char *finding_name_of(const struct finding *f, const char *kind)
{
	const size_t n = strlen(kind);
	return strncmp(f->object, kind, n) == 0 && f->object[n] == ' ' ? f->object + n + 1 : NULL;
}

int findings_add(struct findings *f, const char *what, uint64_t since_ms, const char *object, const char *command,
                 const char *format, ...)
{
	struct finding *items = memory_grow(f->items, f->n, &f->capacity, sizeof *items);
	if (items == NULL)
		return ERR_NO_MEMORY;
	f->items = items;
	struct finding *item = &items[f->n++];
	*item = (struct finding){ .kind = findings_lookup_kind(what), .since_ms = since_ms };
	item->repair = item->kind->repair;
	(void)text_format(item->what, sizeof item->what, "%s", what);
	(void)text_format(item->object, sizeof item->object, "%s", object);
	(void)text_format(item->command, sizeof item->command, "%s", command);
	va_list args;
	va_start(args, format);
	(void)text_vformat(item->text, sizeof item->text, format, args);
	va_end(args);
	return 0;
}

int findings_advise(struct findings *f, const char *repair, int code)
{
	if (code == 0 && repair != NULL)
		f->items[f->n - 1].repair = repair;
	return code;
}

const char *findings_manager_repair(const struct error *why)
{
	if (why->code == ERR_DENIED)
		return "the manager is running: check the certificates and clocks of both sides, and `anantactl pki list`";
	if (why->code == ERR_TIMEOUT)
		return "the manager is silent, and its port is not closed: check the firewalls on both machines and between "
			   "them, and whether it hangs or has lost power";
	if (strstr(why->text, "unreachable") != NULL)
		return "check the manager's address, the routes, gateways and firewalls on the way, and its machine's power";
	if (strstr(why->text, "connection refused") != NULL)
		return "the port is closed: start ananta-manager there, unless the address is wrong or a firewall rejects it";
	return "check the manager's address and port, its log, and the firewalls on the way";
}

static int compare_findings(const void *a, const void *b)
{
	const struct finding *x = a;
	const struct finding *y = b;
	if (x->kind != y->kind)
		return x->kind < y->kind ? -1 : 1;
	int order = strcmp(x->what, y->what);
	if (order == 0)
		order = strverscmp(x->object, y->object); // host2 before host10
	return order != 0 ? order : strcmp(x->text, y->text);
}

int findings_make(const struct status_facts *facts, struct findings *ret_findings)
{
	struct findings f = { 0 };
	int code = judge_managers(facts, &f);
	if (code == 0 && facts->state != NULL)
		code = judge_nodes(facts, &f);
	if (code == 0 && facts->state != NULL)
		code = judge_loss(facts, &f);
	if (code == 0 && facts->state != NULL)
		code = judge_announcing(facts, &f);
	if (code == 0 && facts->state != NULL)
		code = judge_vips(facts, &f);
	if (code == 0 && facts->state != NULL)
		code = judge_clocks(facts, &f);
	if (code != 0) {
		findings_fini(&f);
		return code;
	}
	if (f.n > 0)
		qsort(f.items, f.n, sizeof *f.items, compare_findings);
	*ret_findings = f;
	return 0;
}

void findings_fini(struct findings *f)
{
	memory_free(f->items);
	*f = (struct findings){ 0 };
}
