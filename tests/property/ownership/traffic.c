// The packets of the ownership test. Each one that arrives must be allowed, and each one that the model promises must arrive.
#include "tests/property/ownership/trial.h"

#define NEW_CONNECTIONS 6 // after each step

static const char not_judged[] = "it is not judged";

static void fail_packet(struct trial *t, const struct connection *c, enum side from, const char *what,
                        const char *detail)
{
	const struct leg *leg = &c->ends[from].leg;
	trial_fail(t, "%s %s port %u > %s port %u, from the %s of a connection of second %u, %s %s",
	           leg->is_tcp ? "tcp" : "udp", t->site->texts[leg->local.address], leg->local.port,
	           t->site->texts[leg->remote.address], leg->remote.port, from == CLIENT ? "client" : "server", c->since_s,
	           what, detail);
}

// `shown`: the local socket as the remote sees it.
static struct leg leg_of(struct socket local, struct socket shown, struct socket remote, bool is_tcp)
{
	struct leg leg = { .local = local, .remote = remote, .vip = NONE, .is_tcp = is_tcp };
	if (!is_vip(shown.address))
		return leg;
	leg.vip = shown.address - FIRST_VIP;
	if (shown.port == local.port)
		leg.role = ROLE_WHOLE;
	else
		leg.role = shown.port == ENDPOINT_PORT ? ROLE_ENDPOINT : ROLE_SNAT;
	return leg;
}

// The VIPs that a VM's connections to the Internet may come from.
static unsigned sources_of(const struct model *m, int dip)
{
	return model_users(m, dip, ROLE_WHOLE) << N_VIPS | model_users(m, dip, ROLE_SNAT);
}

static struct end end_of(const struct model *m, struct leg leg)
{
	if (!is_dip(leg.local.address))
		return (struct end){ .leg = leg };
	const struct model_dip *d = &m->dips[leg.local.address];
	return (struct end){ .leg = leg,
		                 .vm = d->vm,
		                 .run = d->run,
		                 .tenant = d->tenant,
		                 .sources = sources_of(m, leg.local.address),
		                 .may_turn = model_is_open(d) };
}

static bool is_alive(const struct model *m, const struct end *e)
{
	const int address = e->leg.local.address;
	return !is_dip(address) || (model_is_served(m, address) && m->dips[address].run == e->run);
}

// ---- What may pass ----

// Judges a packet at the VM that stands at the side `at`, which need not be the VM that stood there at first.
// Returns what it violates, or NULL.
static const char *judge(const struct model *m, const struct connection *c, enum side from, enum side at,
                         const struct leg *leg)
{
	const struct end *e = &c->ends[at];
	const bool is_in = from != at;
	const bool is_same_vm = c->is_open && m->dips[leg->local.address].vm == e->vm;
	const uint32_t since_s = leg->role == ROLE_WHOLE ? m->now_s : c->since_s;
	if (leg->vip != NONE && !model_has_used(m, leg->vip, leg->local.address, leg->role, since_s))
		return "passes a VIP that has no right to";
	if (is_in && !model_vip_admits(m, leg))
		return "passes the list of the whole VIP of";
	const bool may_begin = !(is_in && leg->vip != NONE && leg->role == ROLE_SNAT) && model_allows(m, leg, is_in);
	const bool may_answer = is_same_vm && (from == SERVER || e->may_turn) && model_allows(m, leg, !is_in);
	return may_begin || may_answer ? NULL : "passes against the rules of";
}

// Every connection has ports of its own, but SNAT may give two calls the same one in turn. Nobody can tell their packets apart then.
static bool shares_leased_port(struct trial *t, const struct connection *c, struct socket leased)
{
	const uint16_t own = c->ends[CLIENT].leg.local.port;
	if (c->path != PATH_CALL || !is_vip(leased.address) || leased.port < FIRST_SNAT_PORT)
		return false;
	uint16_t *caller = &t->callers[leased.address - FIRST_VIP][leased.port - FIRST_SNAT_PORT];
	*caller = *caller == 0 || *caller == own ? own : UINT16_MAX;
	return *caller != own;
}

// Sends a packet, and judges it at the VMs that it leaves and reaches. Returns the cause of its loss, or NULL and its legs.
static const char *send_packet(struct trial *t, const struct connection *c, enum side from, uint8_t tcp_flags,
                               struct leg ret_legs[2])
{
	const struct model *m = &t->model;
	const struct leg *own = &c->ends[from].leg;
	const struct site_packet sent = { own->local, own->remote, own->is_tcp, tcp_flags, 0, SITE_NO_ICMP };
	const struct model_dip *vm = is_dip(sent.src.address) ? &m->dips[sent.src.address] : NULL;
	const struct mac mac = site_mac(vm != NULL ? vm->mac : 0);
	if (t->violation[0] != '\0') // the sender may be a VM that the model does not have
		return not_judged;
	const struct arrival a = site_send(t->site, vm != NULL ? vm->place : (struct place){ NONE, NONE }, &mac, &sent);
	if (shares_leased_port(t, c, a.left_as) || shares_leased_port(t, c, c->ends[SERVER].leg.remote))
		return not_judged;
	if (a.loss != NULL)
		return a.loss;
	if (a.packet.dst.address == sent.src.address)
		return "it returns to its sender";
	if (a.place.host != NONE && m->hosts[a.place.host] == HOST_REVOKED)
		return "the host is revoked"; // nobody controls what it delivers
	if (a.place.host != NONE && model_vm_at(m, a.place) != a.packet.dst.address)
		fail_packet(t, c, from, "reaches another interface than that of", t->site->texts[a.packet.dst.address]);
	struct socket shown = a.packet.src;
	if (sent.dst.port == ENDPOINT_PORT && is_vip(shown.address) &&
	    model_uses(m, shown.address - FIRST_VIP, sent.src.address, ROLE_WHOLE))
		shown.port = sent.src.port; // an endpoint may show its VM another client port
	ret_legs[from] = leg_of(sent.src, shown, sent.dst, sent.is_tcp);
	ret_legs[!from] = leg_of(a.packet.dst, sent.dst, a.packet.src, sent.is_tcp);
	for (enum side at = CLIENT; at <= SERVER; at++) {
		const int address = ret_legs[at].local.address;
		const char *violation = is_dip(address) ? judge(m, c, from, at, &ret_legs[at]) : NULL;
		if (violation != NULL)
			fail_packet(t, c, from, violation, t->site->texts[address]);
	}
	return NULL;
}

// ---- What must pass ----

static bool is_promised(const struct model *m, const struct leg *leg, enum side side)
{
	const int dip = leg->local.address;
	if (!is_dip(dip))
		return true;
	if (leg->vip != NONE && !model_uses(m, leg->vip, dip, leg->role))
		return false;
	return model_is_reachable(m, dip) && model_vip_admits(m, leg) && model_allows(m, leg, side == SERVER);
}

// The mux may choose any of a VIP's reachable VMs, so all of them must accept the connection.
static bool must_open(const struct model *m, const struct leg *client)
{
	struct leg server = leg_of(client->remote, client->remote, client->local, client->is_tcp);
	if (!is_promised(m, client, CLIENT))
		return false;
	if (server.vip == NONE)
		return is_promised(m, &server, SERVER);
	if (is_dip(client->local.address))
		server.remote.address = FIRST_VIP; // the rules treat all VIPs alike
	server.role = client->remote.port == ENDPOINT_PORT ? ROLE_ENDPOINT : ROLE_WHOLE;
	bool has_vm = false;
	for (int dip = 0; dip < N_DIPS; dip++) {
		if (!model_uses(m, server.vip, dip, server.role) || !model_is_reachable(m, dip))
			continue;
		server.local = (struct socket){ dip, server.role == ROLE_ENDPOINT ? SERVICE_PORT : client->remote.port };
		if (!is_promised(m, &server, SERVER))
			return false;
		has_vm = true;
	}
	return has_vm;
}

static bool are_all_hosts_up(const struct model *m)
{
	for (int i = 0; i < N_HOSTS; i++)
		if (m->hosts[i] != HOST_UP)
			return false;
	return true;
}

static void note_change(const struct model *m, struct connection *c)
{
	// The way to an earlier owner of the connection's bucket lasts for DRAIN_S, and leads over other hosts.
	if (m->now_s - c->since_s >= DRAIN_S - 1 ||
	    (c->ends[CLIENT].leg.remote.port == ENDPOINT_PORT && !are_all_hosts_up(m)))
		c->must_last = false;
	for (enum side side = CLIENT; side <= SERVER; side++) {
		struct end *e = &c->ends[side];
		const int dip = e->leg.local.address;
		if (!is_dip(dip))
			continue;
		const bool leaves_site = side == CLIENT && !is_dip(e->leg.remote.address);
		e->may_turn |= model_is_open(&m->dips[dip]) || m->dips[dip].tenant != e->tenant;
		c->must_last &= is_alive(m, e) && is_promised(m, &e->leg, side) && m->dips[dip].tenant == e->tenant &&
		                (!leaves_site || sources_of(m, dip) == e->sources);
	}
}

void traffic_on_change(struct trial *t)
{
	for (struct connection *c = t->connections; c < t->connections + N_CONNECTIONS; c++)
		if (c->is_open)
			note_change(&t->model, c);
}

// ---- Connections ----

static void count(struct trial *t, const struct connection *c, enum outcome outcome)
{
	t->coverage->packets[t->site->is_ip6][c->ends[CLIENT].leg.is_tcp][c->path][outcome]++;
}

static bool socket_equal(struct socket a, struct socket b)
{
	return a.address == b.address && a.port == b.port;
}

// Returns whether the packet came to the other end's socket.
static bool go_on(struct trial *t, const struct connection *c, enum side from, uint8_t tcp_flags)
{
	struct leg legs[2];
	const struct leg *peer = &c->ends[!from].leg;
	const char *loss = send_packet(t, c, from, tcp_flags, legs);
	if (loss == NULL &&
	    !(socket_equal(legs[!from].local, peer->local) && socket_equal(legs[!from].remote, peer->remote)))
		loss = "it comes to another socket";
	if (loss != NULL && loss != not_judged && c->must_last)
		fail_packet(t, c, from, "is lost:", loss);
	return loss == NULL;
}

static struct connection draw_connection(struct trial *t, uint16_t number)
{
	const struct model *m = &t->model;
	const int dip = trial_pick(t, N_DIPS);
	const int vip = trial_pick(t, N_VIPS);
	const int outsider = FRIEND + trial_pick(t, 2);
	const uint16_t port = trial_pick(t, 2) == 0 ? ADMIN_PORT : SERVICE_PORT;
	const bool is_tcp = trial_pick(t, 2) == 0;
	struct connection c = { .since_s = m->now_s, .path = PATH_DIRECT };
	struct socket from = { outsider, FIRST_CLIENT_PORT + number };
	struct socket to = { dip, port };
	switch (trial_pick(t, 4)) {
	case 0:
		from.address = trial_pick(t, N_DIPS);
		from.address = from.address == dip ? NEIGHBOR : from.address;
		break;
	case 1:
		from.address = dip;
		to = (struct socket){ outsider, FIRST_SERVER_PORT + number };
		if (sources_of(m, dip) != 0)
			c.path = model_users(m, dip, ROLE_WHOLE) != 0 ? PATH_WHOLE : PATH_SNAT;
		break;
	default:
		c.path = m->vips[vip].dips[ROLE_WHOLE] != 0 ? PATH_WHOLE : PATH_ENDPOINT;
		to = (struct socket){ FIRST_VIP + vip, c.path == PATH_WHOLE ? ADMIN_PORT : ENDPOINT_PORT };
		if (outsider == STRANGER && number % 2 == 0)
			from.address = NEIGHBOR;
		if (sources_of(m, dip) != 0 && !model_lists(&m->vips[vip], dip)) {
			from.address = dip;
			c.path = PATH_CALL;
		}
	}
	c.ends[CLIENT] = end_of(m, leg_of(from, from, to, is_tcp));
	return c;
}

static void open_connection(struct trial *t, uint16_t number)
{
	const struct model *m = &t->model;
	struct connection *slot = &t->connections[trial_pick(t, N_CONNECTIONS)];
	struct connection c = draw_connection(t, number);
	struct leg legs[2];
	if (!is_alive(m, &c.ends[CLIENT]))
		return;
	const char *loss = send_packet(t, &c, CLIENT, TCP_SYN, legs);
	count(t, &c, loss == NULL ? NEW_PASSED : NEW_BLOCKED);
	if (loss != NULL) {
		if (loss != not_judged && must_open(m, &c.ends[CLIENT].leg))
			fail_packet(t, &c, CLIENT, "opens nothing:", loss);
		return;
	}
	if (c.path != PATH_DIRECT && legs[CLIENT].vip == NONE && legs[SERVER].vip == NONE)
		fail_packet(t, &c, CLIENT, "leaves without", "its VIP");
	c.ends[CLIENT] = end_of(m, legs[CLIENT]);
	c.ends[SERVER] = end_of(m, legs[SERVER]);
	c.is_open = true;
	c.must_last = is_promised(m, &legs[CLIENT], CLIENT) && is_promised(m, &legs[SERVER], SERVER);
	if (go_on(t, &c, SERVER, TCP_SYN | TCP_ACK) && go_on(t, &c, CLIENT, TCP_ACK))
		*slot = c;
}

// Either end may speak first. An end goes on speaking when the other one is gone, or the connection is forbidden.
static void continue_connection(struct trial *t, struct connection *c)
{
	int first = trial_pick(t, 2);
	for (const struct end *e = c->ends; c->must_last && e < c->ends + 2; e++)
		if (e->may_turn && (e->leg.vip == NONE || e->leg.role == ROLE_WHOLE))
			first = 0; // only the client's packet shows new walls who began
	c->is_open &= t->model.now_s - c->since_s < SILENCE_S;
	for (int i = 0; c->is_open && i < 2; i++) {
		const enum side from = i == first ? CLIENT : SERVER;
		if (is_alive(&t->model, &c->ends[from]))
			count(t, c, go_on(t, c, from, TCP_ACK) ? OLD_PASSED : OLD_BLOCKED);
	}
}

static void check_revoked_tunnels(struct trial *t, int host)
{
	const struct model *m = &t->model;
	for (int dip = 0; dip < N_DIPS; dip++) {
		const unsigned users = model_users(m, dip, ROLE_ENDPOINT);
		if (users == 0 || !model_is_reachable(m, dip))
			continue;
		const struct site_packet p = { { FRIEND, FIRST_CLIENT_PORT - 1 },
			                           { FIRST_VIP + __builtin_ctz(users), ENDPOINT_PORT },
			                           true,
			                           TCP_SYN,
			                           0,
			                           SITE_NO_ICMP };
		t->coverage->revoked_tunnels++;
		if (site_send_tunneled(t->site, host, dip, &p).loss == NULL)
			trial_fail(t, "the revoked host%d reaches %s through a tunnel", host, t->site->texts[dip]);
	}
}

void traffic_check(struct trial *t)
{
	for (int i = 0; i < N_CONNECTIONS; i++)
		continue_connection(t, &t->connections[i]);
	for (int i = 0; i < NEW_CONNECTIONS; i++)
		open_connection(t, (uint16_t)(t->step_idx * NEW_CONNECTIONS + i));
	for (int i = 0; i < N_HOSTS; i++)
		if (t->model.hosts[i] == HOST_REVOKED)
			check_revoked_tunnels(t, i);
}

void traffic_check_made_up(struct trial *t, const struct leg *leg)
{
	const struct connection c = { .since_s = t->model.now_s, .ends[SERVER].leg = *leg };
	(void)go_on(t, &c, SERVER, TCP_ACK);
}
