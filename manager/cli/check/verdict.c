#include "manager/cli/check/verdict.h"

#include <stdlib.h>
#include <string.h>

#include "common/packet/drop.h"
#include "common/packet/headers.h"

static const struct check_cause not_sent = {
	"not-sent",
	"this machine cannot send to the VIP",
	"Check its routes and its firewall.",
};
static const struct check_cause withdrawn = {
	"vip-withdrawn",
	"all DIPs of the VIP are down, so no mux announces it",
	"`anantactl vip show VIP` says what is wrong with each.",
};
static const struct check_cause blackholed = {
	"blackholed",
	"the VIP is black-holed, so no mux announces it",
	"`anantactl vip restore VIP` ends that.",
};
static const struct check_cause diverted = {
	"diverted",
	"the VIP is diverted, and its packets did not come back from the scrubber",
	"Check the scrubber, or end the diversion with `anantactl vip restore VIP`.",
};
static const struct check_cause not_announced = {
	"not-announced",
	"no mux announces the VIP's route",
	"`anantactl status` and `anantactl mux list` say why.",
};
static const struct check_cause route_not_accepted = {
	"route-not-accepted",
	"no packet reached a mux, and the muxes have never counted one for this VIP",
	"The routers probably have no route to it. Check that their prefix list accepts the VIP.",
};
static const struct check_cause route_lost = {
	"route-lost",
	"no packet reached the cluster",
	"The route is gone, or a filter drops the packets. Check the routers' routes and prefix lists, and `anantactl "
	"status`.",
};
static const struct check_cause not_seen = {
	"not-seen",
	"the muxes saw no packet from this machine's address, although the VIP is busy",
	"Behind NAT, repeat with --client and the public address. Otherwise check the routes and filters on the way.",
};
static const struct check_cause no_endpoint = {
	"no-endpoint",
	"the VIP has no endpoint for this protocol and port",
	"`anantactl vip show VIP` lists its endpoints.",
};
static const struct check_cause endpoint_down = {
	"endpoint-down",
	"the endpoint has no DIP that can take new connections",
	"`anantactl vip show VIP` says why.",
};
static const struct check_cause access_list = {
	"access-list",
	"the endpoint's access list denies this client",
	"Check `allow` and `deny` in the VIP's document.",
};
static const struct check_cause limit = {
	"limit",
	"the VIP's limits drop packets",
	"Raise `limits` in the VIP's document. `anantactl top` shows its rates.",
};
static const struct check_cause egress_limit = {
	"egress-limit",
	"the DIP's egress limit drops its replies",
	"Raise it with `anantactl dip set DIP --egress-pps N` or `--egress-bps N`.",
};
static const struct check_cause security_group = {
	"security-group",
	"no rule of the DIP's security groups admits the connection",
	"A rule must admit this client at the DIP's port, not the VIP's. See `anantactl dip show DIP`.",
};
static const struct check_cause dropped = {
	"dropped",
	"a mux or agent drops the packets",
	"`anantactl status` and `anantactl explain` say more.",
};
static const struct check_cause host_not_reached = {
	"host-not-reached",
	"a mux forwarded the packets, but the DIP's host did not report them",
	"Check the host's agent, and the routes and filters between muxes and hosts. See `anantactl status`.",
};
static const struct check_cause port_closed = {
	"port-closed",
	"the VM refuses the connection: nothing listens on that port",
	"Correct the DIP's port in the VIP's document, or start the service.",
};
static const struct check_cause vm_silent = {
	"vm-silent",
	"the packets were delivered to the VM, which did not answer",
	"Check the VM's firewall, its default route and the service.",
};
static const struct check_cause udp_unanswered = {
	"udp-unanswered",
	"the datagrams were delivered to the DIP, which neither answered nor refused them",
	"The way in works. Many UDP services ignore unknown requests, so test the way back with a real client.",
};
static const struct check_cause no_way_back = {
	"no-way-back",
	"the DIP answered and the host sent the reply, but it did not arrive",
	"Replies leave the host with the VIP as their source. Check the network's source filters (uRPF, ACLs, port "
	"security).",
};
static const struct check_cause refused = {
	"refused",
	"the connections were refused, most likely by a DIP on whose port nothing listens",
	"Check the DIPs' ports with `anantactl vip show VIP`. A firewall on the way can also refuse connections.",
};
static const struct check_cause unknown = {
	"unknown",
	"the connections failed, and could not be followed through the cluster",
	"Following them needs a complete capture; the note below says what prevented it.",
};

// The same causes, in the words of another kind of site.
#define SEGMENT_ADVICE \
	"Check that the switches let the muxes answer ARP and ND for the VIP, and that this machine reaches its subnet."

static const struct check_cause on_segment[] = {
	{ "not-announced", "no mux answers ARP or ND for the VIP",
	  "Another machine may have the address, or it is outside the muxes' subnet. `anantactl status` says why." },
	{ "route-not-accepted", "no packet reached a mux, and the muxes have never counted one for this VIP",
	  SEGMENT_ADVICE },
	{ "route-lost", "no packet reached the cluster", SEGMENT_ADVICE },
	{ 0 },
};
static const struct check_cause at_server[] = {
	{ "port-closed", "the server refuses the connection",
	  "Run `ss -lntu` there: the service must listen on that port, and not only on 127.0.0.1. A firewall can also "
	  "refuse." },
	{ "vm-silent", "the packets were delivered to the server, which did not answer",
	  "Open that port in the server's firewall, on all interfaces. `anantactl doctor --local` there checks its "
	  "routes." },
	{ 0 },
};

static const struct check_cause *reword(const struct check_cause *cause, const struct check_cause *others)
{
	for (; cause != NULL && others->word != NULL; others++)
		if (strcmp(others->word, cause->word) == 0)
			return others;
	return cause;
}

static struct check_path fail(enum check_stage stage, const struct check_cause *cause)
{
	return (struct check_path){ .cause = cause, .stage = stage };
}

static bool lacks_endpoint(const struct check *c)
{
	return c->config != NULL && !vip_config_has_vm(c->config) &&
	       vip_config_match_endpoint(c->config, c->protocol, c->port) == NULL;
}

static const struct check_cause *cause_of_drop(const char *name)
{
	static const struct {
		enum drop_reason reason;
		const struct check_cause *cause;
	} rows[] = {
		{ DROP_OVER_VIP_PPS, &limit },        { DROP_OVER_VIP_BPS, &limit },
		{ DROP_OVER_VIP_SYN, &limit },        { DROP_ACCESS_DENIED, &access_list },
		{ DROP_GROUP_IN, &security_group },   { DROP_ENDPOINT_REFUSING, &endpoint_down },
		{ DROP_OVER_DIP_PPS, &egress_limit }, { DROP_OVER_DIP_BPS, &egress_limit },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
		if (strcmp(name, drop_reason_name(rows[i].reason)) == 0)
			return rows[i].cause;
	return &dropped;
}

// No node is known to have had a packet of the connection.
static struct check_path judge_unseen(const struct check *c, const struct check_connection *k, bool is_any_seen)
{
	const bool has_drop = k->drop[0] != '\0';
	// Muxes do not count for a VIP what they refuse, nor most of what they drop.
	const bool would_be_counted = k->outcome != CHECK_REFUSED && k->drop_stage != CHECK_MUX;
	const bool is_absent =
		(c->is_captured && (!c->may_miss_nat || is_any_seen)) || (c->has_no_arrivals && would_be_counted);
	if (c->is_blackholed)
		return fail(CHECK_ROUTER, &blackholed);
	if (c->is_withdrawn)
		return fail(CHECK_ROUTER, &withdrawn);
	if (c->is_unannounced && (is_absent || !has_drop))
		return fail(CHECK_ROUTER, &not_announced);
	if (is_absent && c->is_diverted)
		return fail(CHECK_ROUTER, &diverted);
	if (is_absent)
		return fail(CHECK_ROUTER, c->is_unused && !is_any_seen ? &route_not_accepted : &route_lost);
	if (c->is_captured)
		return fail(CHECK_STAGES, &not_seen);
	if (has_drop)
		return fail(k->drop_stage, cause_of_drop(k->drop));
	if (k->outcome == CHECK_REFUSED)
		return fail(CHECK_STAGES, &refused);
	return c->has_limit_drops && k->outcome == CHECK_TIMED_OUT ? fail(CHECK_MUX, &limit) : fail(CHECK_STAGES, &unknown);
}

static struct check_path judge_connection(const struct check *c, const struct check_connection *k, bool is_any_seen)
{
	// A retransmission may get a connection past a limit, but its client has had to wait.
	if (k->outcome == CHECK_CONNECTED) {
		const bool is_limited =
			cause_of_drop(k->drop) == &limit || (!c->is_captured && c->has_limit_drops && k->time_us >= 1000000);
		return is_limited ? fail(CHECK_MUX, &limit) : (struct check_path){ .stage = CHECK_STAGES };
	}
	if (k->outcome == CHECK_NOT_SENT)
		return c->is_blackholed ? fail(CHECK_ROUTER, &blackholed) : fail(CHECK_CLIENT, &not_sent);
	if (lacks_endpoint(c))
		return fail(CHECK_MUX, &no_endpoint);
	if (k->reached == CHECK_CLIENT)
		return judge_unseen(c, k, is_any_seen);
	if (k->drop[0] != '\0' && k->drop_stage >= k->reached)
		return fail(k->drop_stage, cause_of_drop(k->drop));
	if (k->reached < CHECK_VM)
		return c->is_captured ? fail(CHECK_HOST, &host_not_reached) : fail(CHECK_STAGES, &unknown);
	if (k->outcome == CHECK_REFUSED)
		return fail(CHECK_VM, &port_closed);
	if (k->reached == CHECK_BACK)
		return fail(CHECK_BACK, &no_way_back);
	return fail(CHECK_VM, c->protocol == IP_PROTO_UDP && k->outcome == CHECK_TIMED_OUT ? &udp_unanswered : &vm_silent);
}

static int compare_paths(const void *a, const void *b)
{
	const struct check_path *x = a;
	const struct check_path *y = b;
	int order = strcmp(x->cause != NULL ? x->cause->word : "", y->cause != NULL ? y->cause->word : "");
	if (order == 0 && x->cause != NULL)
		order = strcmp(x->first->drop, y->first->drop);
	if (order == 0)
		order = (int)x->stage - (int)y->stage;
	if (order == 0 && x->stage > CHECK_MUX)
		order = ip_addr_compare(&x->first->dip, &y->first->dip);
	return order != 0 ? order : (int)x->first->outcome - (int)y->first->outcome;
}

void check_judge(const struct check *c, struct check_verdict *ret_verdict)
{
	struct check_verdict *v = ret_verdict;
	bool is_any_seen = false;
	v->n_succeeded = v->n_paths = 0;
	for (uint32_t i = 0; i < c->n; i++)
		is_any_seen |= c->connections[i].reached != CHECK_CLIENT;
	for (uint32_t i = 0; i < c->n; i++) {
		const struct check_connection *k = &c->connections[i];
		struct check_path *next = &v->paths[v->n_paths];
		*next = judge_connection(c, k, is_any_seen);
		if (c->is_on_segment)
			next->cause = reword(next->cause, on_segment);
		if (k->is_server)
			next->cause = reword(next->cause, at_server);
		next->first = k;
		next->has_one_mux = true;
		struct check_path *p = v->paths;
		while (compare_paths(p, next) != 0)
			p++;
		v->n_paths += p == next;
		v->n_succeeded += p->cause == NULL;
		p->n++;
		p->has_one_mux &= strcmp(p->first->mux, k->mux) == 0;
		p->slowest_us = k->time_us > p->slowest_us ? k->time_us : p->slowest_us;
	}
	qsort(v->paths, v->n_paths, sizeof *v->paths, compare_paths);
}
