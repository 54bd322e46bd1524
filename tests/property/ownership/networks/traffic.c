// The packets of the test of networks. Each one that arrives must be allowed, and each one that the model promises must
// arrive. A host that is cut off obeys older rules, so its VMs get no promise. They must still stay in their networks.
#include "tests/property/ownership/networks/trial.h"

#define NEW_CONNECTIONS 8 // after each step

// A packet that has arrived. An end is NULL if it is no VM.
struct passage {
	const struct model_vm *sender;
	const struct model_vm *receiver;
	struct site_packet sent;
	struct site_packet seen;
	bool is_first;
};

static const struct model_vm *vm_of(const struct model *m, const struct end *e)
{
	return e->vm == NONE ? NULL : &m->vms[e->vm];
}

static bool is_member(const struct model_vm *vm)
{
	return vm != NULL && vm->network != NONE;
}

// ---- What may pass ----

// A connection outlasts its backend's place in a VIP. A host that is cut off may also take a new one.
static bool private_vip_lists(const struct model *m, const struct passage *p, int vip, int backend)
{
	const struct model_network *n = &m->networks[p->sender->network];
	const struct model_vip *v = model_vip_with(m, p->sender->network, vip);
	if (n->number != p->sender->network_number)
		return true; // both ends have outlived their network
	return p->is_first && !model_has_cut_off_host(m) ? v != NULL && has_bit(v->backends, backend)
	                                                 : has_bit(n->private_users[vip], backend);
}

static bool public_vip_lists(const struct model *m, const struct model_vm *vm, int vip, int address)
{
	if (!is_vip(vip))
		return false;
	return !model_is_current(m, vm) || has_bit(m->networks[vm->network].public_users[vip - FIRST_VIP], address);
}

static bool is_inside(const struct model *m, const struct passage *p)
{
	const int source = p->sent.src.address;
	const int destination = p->sent.dst.address;
	if (!is_member(p->sender) || !is_member(p->receiver) || p->sender->network_number != p->receiver->network_number)
		return false;
	if (p->seen.dst.address != destination && !private_vip_lists(m, p, destination, p->seen.dst.address))
		return false;
	return p->seen.src.address == source ||
	       private_vip_lists(m, p, p->seen.src.address, source); // a reply, or a call of itself
}

// A host that is cut off does not hear that another VM has claimed a shared address, or the route through it.
static bool may_have(const struct model *m, const struct model_vm *vm, int address)
{
	const unsigned own = 1u << vm->address | vm->stale_addresses;
	return has_bit(own, address) ||
	       (model_is_routed(m, vm->network, address) && has_bit(own, m->networks[vm->network].via));
}

static const char *check_inside(const struct model *m, const struct passage *p)
{
	const bool is_sender_current = model_is_current(m, p->sender);
	const bool is_receiver_current = model_is_current(m, p->receiver);
	const bool hides_router = p->seen.dst.address != p->sent.dst.address; // a mux does not say who sent it a tunnel
	if ((is_sender_current || (is_receiver_current && !hides_router)) && !may_have(m, p->sender, p->sent.src.address))
		return "passes with a source that is not the sender's";
	if (is_receiver_current && !may_have(m, p->receiver, p->seen.dst.address))
		return "reaches a VM that does not have its destination";
	if (p->seen.src.address == p->seen.dst.address)
		return "comes from the receiver's own address";
	return NULL;
}

// A packet that leaves or enters a network.
static const char *check_outside(const struct model *m, const struct passage *p)
{
	const struct model_vm *from = p->sender;
	const struct model_vm *to = p->receiver;
	if (is_member(from) && !public_vip_lists(m, from, p->seen.src.address, p->sent.src.address))
		return "leaves its network without a VIP of its own";
	if (is_member(from) && model_is_current(m, from) && model_is_in_subnets(m, from->network, p->sent.dst.address))
		return "leaves its network, although its destination lies there";
	if (!is_member(from) && p->seen.src.address != p->sent.src.address)
		return "arrives with another source";
	if (to != NULL && to->address != p->seen.dst.address && !has_bit(to->stale_addresses, p->seen.dst.address))
		return "reaches a VM that does not have its destination";
	if (is_member(to) && !public_vip_lists(m, to, p->sent.dst.address, p->seen.dst.address))
		return "enters a network without a VIP of that network";
	if (is_member(to) && model_is_current(m, to) && model_is_in_subnets(m, to->network, p->seen.src.address))
		return "enters a network with a source that belongs there";
	return NULL;
}

// An agent need not know which end began, so a later packet passes if either could have.
static bool groups_admit(const struct model *m, const struct model_vm *vm, int remote, bool is_in, bool is_first)
{
	if (!model_is_current(m, vm))
		return true;
	return model_allows(m, vm, remote, is_in) || (!is_first && model_allows(m, vm, remote, !is_in));
}

static bool is_closed_at(const struct model_vip *v, const struct model_vm *vm)
{
	return v != nullptr && v->is_whole && !v->is_open && vm->group == NO_GROUP;
}

// Returns what the packet violates, or NULL.
static const char *check_passage(const struct model *m, const struct passage *p)
{
	const int source = p->seen.src.address;
	if (source == NONE || source == HIDDEN || p->seen.dst.address == NONE || p->seen.dst.address == HIDDEN)
		return "shows a hidden DIP";
	const char *violation = is_inside(m, p) ? check_inside(m, p) : check_outside(m, p);
	if (violation != NULL)
		return violation;
	if (p->sender != NULL && p->receiver != NULL && p->sender->number == p->receiver->number)
		return NULL; // it calls itself
	if (!groups_admit(m, p->sender, p->sent.dst.address, false, p->is_first))
		return "passes the sender's groups";
	const bool has_own_port = !is_vip(source); // SNAT may give a port to a second connection
	const bool is_by_vip = is_vip(p->sent.dst.address) && !is_vip(p->seen.dst.address);
	if (p->is_first && has_own_port && is_by_vip && model_is_current(m, p->receiver) &&
	    is_closed_at(model_vip_with(m, NONE, p->sent.dst.address), p->receiver))
		return "passes the receiver's default firewall";
	return groups_admit(m, p->receiver, source, true, p->is_first && has_own_port) ? NULL
	                                                                               : "passes the receiver's groups";
}

static const char *text_of(const struct trial *t, int address)
{
	return address == NONE ? "an unknown address" : t->site->texts[address];
}

static void fail_packet(struct trial *t, const struct connection *c, enum side from, const char *what,
                        const char *detail)
{
	static const char *const protocols[][2] = { { "udp", "tcp" },
		                                        { "ping", "ping" },
		                                        { "error of udp", "error of tcp" } };
	const struct end *e = &c->ends[from];
	trial_fail(t, "%s %s port %u > %s port %u, TTL %u, from the %s (vm%u) of a connection of second %u, %s: %s",
	           protocols[c->icmp][c->is_tcp], text_of(t, e->local.address), e->local.port,
	           text_of(t, e->remote.address), e->remote.port, c->ttl, from == CLIENT ? "client" : "server",
	           e->vm == NONE ? 0 : t->model.vms[e->vm].number, c->since_s, what, detail);
}

static struct end end_of(const struct model *m, const struct model_vm *vm, struct socket local, struct socket remote)
{
	if (vm == NULL)
		return (struct end){ .vm = NONE, .local = local, .remote = remote };
	return (struct end){ .vm = (int)(vm - m->vms),
		                 .run = vm->run,
		                 .n_changes = vm->network != NONE ? m->networks[vm->network].n_changes : 0,
		                 .local = local,
		                 .remote = remote };
}

// Sends a packet, and checks it if it arrives. Returns the cause of its loss, or NULL and the end that got it.
static const char *send_packet(struct trial *t, const struct connection *c, enum side from, uint8_t tcp_flags,
                               struct end *ret_end)
{
	const struct model *m = &t->model;
	const struct end *e = &c->ends[from];
	const struct place place = e->vm != NONE ? m->vms[e->vm].place : (struct place){ NONE, NONE };
	struct passage p = { .sender = model_vm_at(m, place, e->local.address), .is_first = tcp_flags == TCP_SYN };
	char where[128];
	p.sent = (struct site_packet){ e->local, e->remote, c->is_tcp, tcp_flags, c->ttl, c->icmp };
	const struct mac mac = site_mac(p.sender != NULL ? p.sender->number : 0);
	const struct arrival a = site_send(t->site, place, &mac, &p.sent);
	if (p.sender != NULL && is_member(p.sender))
		t->coverage->outlived_networks += p.sender->network_number != m->networks[p.sender->network].number;
	if (a.loss != NULL)
		return a.loss;
	p.seen = a.packet;
	p.receiver = model_vm_at(m, a.place, p.seen.dst.address);
	const char *violation = a.place.host != NONE && p.receiver == NULL ? "reaches no VM" : check_passage(m, &p);
	if (violation != NULL) {
		(void)text_format(where, sizeof where, "vm%u sees %s > %s", p.receiver == NULL ? 0 : p.receiver->number,
		                  text_of(t, p.seen.src.address), text_of(t, p.seen.dst.address));
		fail_packet(t, c, from, violation, where);
		return violation;
	}
	*ret_end = end_of(m, p.receiver, p.seen.dst, p.seen.src);
	t->coverage->icmp[c->icmp]++;
	return NULL;
}

// ---- What must pass ----

static bool is_reachable(const struct model *m, const struct model_vm *vm)
{
	return model_is_current(m, vm) && !model_is_contested(m, vm->network, vm->address);
}

static bool accepts(const struct model *m, const struct model_vm *vm, int source)
{
	return is_reachable(m, vm) && model_allows(m, vm, source, true);
}

// A VM's packets for its own addresses never leave it.
static bool peer_accepts(const struct model *m, const struct model_vm *peer, const struct model_vm *client, int source)
{
	return accepts(m, peer, source) && peer->number != client->number;
}

// The mux may choose any of the VIP's running VMs, so all of them must accept the connection.
static bool vip_accepts(const struct model *m, const struct model_vip *v, const struct model_vm *client, int source)
{
	bool has_vm = false;
	if (v == NULL || model_has_cut_off_host(m))
		return false;
	if (is_vip(v->address) && model_is_in_subnets(m, v->network, source))
		return false;
	for (int i = 0; i < N_ADDRESSES; i++) {
		const struct model_vm *vm = has_bit(v->backends, i) ? model_vm_with(m, v->network, i) : NULL;
		if (vm == NULL || vm->state != VM_RUNNING)
			continue;
		if (!accepts(m, vm, source) || (vm == client && vm->group == GROUP_STRICT) || (vm == client && v->is_whole))
			return false;
		if (is_closed_at(v, vm))
			return false;
		has_vm = true;
	}
	return has_vm;
}

static bool member_reaches(const struct model *m, const struct model_vm *client, int destination)
{
	const int network = client->network;
	const struct model_vip *private_vip = model_vip_with(m, network, destination);
	if (private_vip != NULL)
		return vip_accepts(m, private_vip, client, client->address);
	if (model_is_in_subnets(m, network, destination))
		return peer_accepts(m, model_vm_with(m, network, destination), client, client->address);
	const struct model_vm *router = model_vm_with(m, network, m->networks[network].via);
	const bool has_way_out = model_has_way_out(m, client);
	if (model_is_routed(m, network, destination) && !(m->networks[network].is_default && has_way_out))
		return peer_accepts(m, router, client, client->address);
	if (!has_way_out || model_has_cut_off_host(m))
		return false;
	if (is_vip(destination))
		return vip_accepts(m, model_vip_with(m, NONE, destination), client, FIRST_VIP);
	return !is_dip(destination) || is_reachable(m, model_vm_with(m, NONE, destination));
}

// The replies of a VM with a way out of its own would not follow a default route.
static bool router_reaches(const struct model *m, const struct model_vm *router, const struct end *e)
{
	const struct model_vip *v = model_vip_with(m, router->network, e->remote.address);
	if (!may_have(m, router, e->local.address) || (v != NULL && !vip_accepts(m, v, router, e->local.address)))
		return false;
	for (unsigned rest = v != NULL ? v->backends : 1u << e->remote.address; rest != 0; rest &= rest - 1) {
		const struct model_vm *server = model_vm_with(m, router->network, __builtin_ctz(rest));
		if (v != NULL && (server == NULL || server->state != VM_RUNNING))
			continue;
		if (!peer_accepts(m, server, router, e->local.address) ||
		    (m->networks[router->network].is_default && model_has_way_out(m, server)))
			return false;
	}
	return true;
}

static bool is_promised(const struct model *m, const struct connection *c)
{
	const struct end *e = &c->ends[CLIENT];
	const struct model_vm *client = vm_of(m, e);
	if (c->path == PATH_FORGED)
		return false;
	if (client != NULL && !(is_reachable(m, client) && model_allows(m, client, e->remote.address, false)))
		return false;
	if (!is_member(client))
		return vip_accepts(m, model_vip_with(m, NONE, e->remote.address), NULL, e->local.address);
	return c->path == PATH_FROM_ROUTE ? router_reaches(m, client, e) : member_reaches(m, client, e->remote.address);
}

static bool is_alive(const struct model *m, const struct end *e)
{
	const struct model_vm *vm = vm_of(m, e);
	return vm == NULL || (vm->run == e->run && (vm->state == VM_RUNNING || vm->state == VM_FORGOTTEN));
}

// A connection between two members outlasts all changes of their network's VIPs and routes.
static bool has_same_network(const struct model *m, const struct connection *c, const struct end *e)
{
	const struct model_vm *vm = vm_of(m, e);
	return c->path == PATH_MEMBER || !is_member(vm) || m->networks[vm->network].n_changes == e->n_changes;
}

void traffic_on_change(struct trial *t)
{
	const struct model *m = &t->model;
	for (struct connection *c = t->connections; c < t->connections + N_CONNECTIONS; c++) {
		for (const struct end *e = c->ends; c->must_last && e < c->ends + 2; e++)
			c->must_last = is_alive(m, e) && has_same_network(m, c, e);
		// The way to an earlier owner of the connection's bucket lasts for DRAIN_S.
		c->must_last = c->must_last && m->now_s - c->since_s < DRAIN_S - 1 && is_promised(m, c);
	}
}

// ---- Connections ----

static bool socket_equal(struct socket a, struct socket b)
{
	return a.address == b.address && a.port == b.port;
}

// Returns whether the packet came to the other end's socket.
static bool go_on(struct trial *t, const struct connection *c, enum side from, uint8_t tcp_flags)
{
	const struct end *peer = &c->ends[!from];
	struct end got;
	const char *loss = send_packet(t, c, from, tcp_flags, &got);
	if (loss == NULL &&
	    !(got.vm == peer->vm && socket_equal(got.local, peer->local) && socket_equal(got.remote, peer->remote)))
		loss = "it comes to another socket";
	if (loss != NULL && c->must_last)
		fail_packet(t, c, from, "is lost", loss);
	return loss == NULL;
}

// Lets HIDDEN stand for the DIP that an address of the first subnet has, or had, in one of the networks.
static void guess_hidden_dip(struct trial *t)
{
	const struct ip_prefix *block = &t->blocks[trial_pick(t, N_NETWORKS)];
	struct ip_addr dip = block->bits != 0 ? block->addr : t->site->state.store.settings.network_prefixes[0].addr;
	dip.bytes[15] = t->site->addrs[trial_pick_bit(t, FIRST_SUBNET)].bytes[15];
	t->site->addrs[HIDDEN] = dip;
	(void)ip_addr_format(&dip, t->site->texts[HIDDEN]);
}

static void draw_forgery(struct trial *t, const struct model_vm *vm, int *from, int *to)
{
	const int other = trial_pick_bit(t, FIRST_SUBNET & ~(1u << *from));
	guess_hidden_dip(t);
	switch (trial_pick(t, 4)) {
	case 0: *to = HIDDEN; break;
	case 1: *from = HIDDEN; break;
	case 2:
		*from = other;
		*to = HIDDEN;
		break;
	default: *from = other;
	}
	if (vm == NULL && *to != HIDDEN)
		*to = FIRST_VIP + trial_pick(t, N_VIPS);
}

// Mostly an address that is in use.
static int draw_private_address(struct trial *t, int network)
{
	const unsigned taken = model_taken(&t->model, network);
	return trial_pick_bit(t, taken != 0 && trial_pick(t, 4) != 0 ? taken : FIRST_SUBNET | SECOND_SUBNET);
}

static enum path draw_path(struct trial *t, const struct model_vm *vm, int *from, int *to)
{
	const struct model *m = &t->model;
	const int kind = trial_pick(t, 10);
	*to = is_member(vm) ? draw_private_address(t, vm->network) : FIRST_VIP + trial_pick(t, N_VIPS);
	if (kind < 2) {
		draw_forgery(t, vm, from, to);
		return PATH_FORGED;
	}
	if (!is_member(vm))
		return PATH_PUBLIC_VIP;
	switch (kind) {
	case 2: *to = FIRST_VIP + trial_pick(t, N_VIPS); return PATH_CALL;
	case 3: *to = trial_pick_bit(t, 1 << FRIEND | 1 << STRANGER | SECOND_SUBNET); break;
	case 4: *to = ROUTED; return PATH_TO_ROUTE;
	case 5: *from = ROUTED; return PATH_FROM_ROUTE;
	default: break;
	}
	if (!model_is_in_subnets(m, vm->network, *to))
		return PATH_OUT;
	return model_vip_with(m, vm->network, *to) != NULL ? PATH_PRIVATE_VIP : PATH_MEMBER;
}

static struct connection draw_connection(struct trial *t, uint16_t number)
{
	static const uint8_t ttls[] = { 64, 64, 1, 255 };
	const struct model *m = &t->model;
	const struct model_vm *vm = trial_pick(t, 5) == 0 ? NULL : &m->vms[trial_pick(t, N_VMS)];
	struct connection c = { .since_s = m->now_s, .is_tcp = trial_pick(t, 2) == 0, .ttl = 64 };
	struct socket from = { vm != NULL ? vm->address : FRIEND + trial_pick(t, 3), FIRST_CLIENT_PORT + number };
	struct socket to = { .port = ENDPOINT_PORT };
	c.path = draw_path(t, vm, &from.address, &to.address);
	if (c.path == PATH_MEMBER)
		c.ttl = ttls[trial_pick(t, sizeof ttls)];
	if (c.path == PATH_FROM_ROUTE && trial_pick(t, 4) != 0) { // mostly from the VM that may send it
		const struct model_vm *router = model_vm_with(m, vm->network, m->networks[vm->network].via);
		vm = router != NULL ? router : vm;
	}
	c.ends[CLIENT] = end_of(m, vm, from, to);
	return c;
}

static void count(struct trial *t, const struct connection *c, enum outcome outcome)
{
	t->coverage->packets[t->site->is_ip6][c->path][outcome]++;
}

// Muxes answer pings themselves, so only those to VMs and routes must arrive.
static void ping(struct trial *t, struct connection c)
{
	struct end got;
	c.icmp = SITE_ECHO;
	const char *loss = send_packet(t, &c, CLIENT, TCP_SYN, &got);
	if (loss != NULL && c.must_last && (c.path == PATH_MEMBER || c.path == PATH_TO_ROUTE))
		fail_packet(t, &c, CLIENT, "is lost", loss);
}

// A VM's call of itself has no ICMP errors.
static void report_error(struct trial *t, struct connection c, enum side from)
{
	const struct model_vm *client = vm_of(&t->model, &c.ends[CLIENT]);
	const struct model_vm *server = vm_of(&t->model, &c.ends[SERVER]);
	c.icmp = SITE_ERROR;
	c.must_last &= client == NULL || server == NULL || client->number != server->number;
	(void)go_on(t, &c, from, TCP_ACK);
}

static void open_connection(struct trial *t, uint16_t number)
{
	const struct model *m = &t->model;
	struct connection *slot = &t->connections[trial_pick(t, N_CONNECTIONS)];
	struct connection c = draw_connection(t, number);
	if (!is_alive(m, &c.ends[CLIENT]) || c.ends[CLIENT].local.address == c.ends[CLIENT].remote.address)
		return;
	c.must_last = is_promised(m, &c);
	t->coverage->promises[c.path] += c.must_last;
	if (c.must_last && c.path == PATH_FROM_ROUTE)
		t->coverage->routed_vip_clients +=
			model_vip_with(m, vm_of(m, c.ends)->network, c.ends[CLIENT].remote.address) != NULL;
	if (trial_pick(t, 4) == 0)
		ping(t, c);
	if (c.path == PATH_FORGED && trial_pick(t, 2) == 0)
		report_error(t, c, CLIENT);
	const char *loss = send_packet(t, &c, CLIENT, TCP_SYN, &c.ends[SERVER]);
	count(t, &c, loss == NULL ? NEW_PASSED : NEW_BLOCKED);
	if (loss != NULL && c.must_last)
		fail_packet(t, &c, CLIENT, "opens nothing", loss);
	c.is_open = loss == NULL && c.path != PATH_FORGED;
	if (c.is_open && go_on(t, &c, SERVER, TCP_SYN | TCP_ACK) && go_on(t, &c, CLIENT, TCP_ACK))
		*slot = c;
}

// An end goes on speaking when the other one is gone, or the connection is forbidden. The client speaks first, which
// shows new groups who began.
static void continue_connection(struct trial *t, struct connection *c)
{
	c->is_open &= t->model.now_s - c->since_s < SILENCE_S;
	for (enum side from = CLIENT; c->is_open && from <= SERVER; from++)
		if (is_alive(&t->model, &c->ends[from]))
			count(t, c, go_on(t, c, from, TCP_ACK) ? OLD_PASSED : OLD_BLOCKED);
	const enum side reporter = (enum side)trial_pick(t, 8);
	if (c->is_open && reporter <= SERVER && is_alive(&t->model, &c->ends[reporter]))
		report_error(t, *c, reporter);
}

void traffic_check(struct trial *t)
{
	for (int i = 0; i < N_CONNECTIONS && t->violation[0] == '\0'; i++)
		continue_connection(t, &t->connections[i]);
	for (int i = 0; i < NEW_CONNECTIONS && t->violation[0] == '\0'; i++)
		open_connection(t, (uint16_t)(t->step_idx * NEW_CONNECTIONS + i));
}
