// An agent of the site. It joins the cores in the order of hostagent/io/control/control.c.
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "tests/property/ownership/site.h"
#include "tests/unit/mux/fixture.h"

#define N_FLOWS 4096
#define N_PORTS 16
#define FLOW_OWNER 7

// ---- SNAT ----

uint32_t data_plane_send_orders(struct data_plane *dp, const struct snat_order *orders, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		agent_snat_order(&dp->agent, &orders[i]);
	return n;
}

// The ports that a DIP gets ahead of need are enough here.
bool data_plane_next_report(struct data_plane *dp, struct snat_report *ret_report)
{
	return false;
}

// ---- Configuration ----

int site_interface_number(const char *name)
{
	return (int)strtol(name + strlen("vnet"), NULL, 10);
}

uint16_t site_host_port(const struct site_host *h, int interface)
{
	for (uint16_t i = 0; i < h->config->n_ports; i++)
		if (h->config->ports[i].interface[0] != '\0' &&
		    site_interface_number(h->config->ports[i].interface) == interface)
			return i;
	return AGENT_NO_PORT;
}

static void open_ports(struct site_host *h)
{
	for (uint16_t i = 0; i < h->config->n_ports; i++) {
		const char *name = h->config->ports[i].interface;
		h->dp.agent.port_is_open[i] = name[0] != '\0' && has_bit(h->interfaces, site_interface_number(name));
		h->dp.agent.port_was_open[i] |= h->dp.agent.port_is_open[i];
	}
}

static struct agent_config *bring_up(struct site_host *h, struct agent_config *spare,
                                     const struct config_change *change)
{
	if (!change->is_all && agent_config_update(spare, &h->store, h->name, h->handles, change, h->config) == 0)
		return spare;
	agent_config_destroy(spare);
	CHECK(agent_config_create(&h->store, h->name, N_PORTS, h->handles, h->config, &spare, NULL) == 0);
	return spare;
}

static void use_store(struct site_host *h, const struct config_change *change)
{
	struct agent_config *before = h->config;
	h->dp.agent.config = h->config = bring_up(h, h->spare, change);
	if (agent_config_concerns_vms(before, &h->store, h->name, change)) {
		CHECK(snat_control_on_vms(&h->snat, before, h->config) == 0);
		CHECK(snat_control_on_config(&h->snat, &h->store) == 0);
	}
	if (change->is_all) // to save time, the next spare is made when an update needs it
		agent_config_destroy(before);
	h->spare = change->is_all ? NULL : bring_up(h, before, change);
	open_ports(h);
	(void)snat_control_send_orders(&h->snat);
}

void site_host_on_update(struct site_host *h, struct distribution_update *u)
{
	const struct update leases = { .lease_version = u->lease_version,
		                           .replaces_leases = u->replaces_leases,
		                           .leases = u->leases };
	struct config_change change;
	bool has_new_leases;
	CHECK(config_change_init(&change, &h->store, &u->changes, u->from_version == 0) == 0);
	if (h->spare == NULL && !change.is_all && !config_change_is_empty(&change))
		h->spare = bring_up(h, NULL, &(struct config_change){ .is_all = true });
	moves_merge(&h->moves, &u->changes);
	CHECK(store_apply_update(&h->store, &u->changes, u->from_version == 0, u->to_version) == 0);
	if (!config_change_is_empty(&change))
		use_store(h, &change);
	CHECK(snat_control_on_update(&h->snat, &leases, &has_new_leases) == 0);
	(void)snat_control_send_orders(&h->snat);
	if (agent_config_concerns_vms(h->config, &h->store, h->name, &change))
		CHECK(moves_on_store(&h->moves, h->site->now) == 0);
	if (update_renews_leases(&leases))
		moves_on_leases(&h->moves, h->site->now);
	config_change_fini(&change);
}

void site_host_tick(struct site_host *h, uint64_t elapsed_us)
{
	struct agent *a = &h->dp.agent;
	open_ports(h);
	agent_set_now(a, h->site->now);
	agent_expire_flows(a, a->now, elapsed_us);
	agent_snat_tend(a, a->now, elapsed_us);
}

// ---- Moves ----

static void post(struct site *s, struct site_message m)
{
	CHECK(s->n_messages < SITE_MESSAGES_MAX);
	s->messages[s->n_messages++] = m;
}

static struct site_link *open_link(struct site_host *h)
{
	struct site_link *link = NULL;
	for (int i = 0; link == NULL || link->is_open; i++) {
		CHECK(i < SITE_LINKS_MAX);
		link = &h->site->links[h->site->n_links++ % SITE_LINKS_MAX];
	}
	*link = (struct site_link){ .host = h, .is_open = true };
	return link;
}

static void *connect_to(const struct node_info *node, void *user)
{
	struct site_host *h = user;
	struct site_host *peer = h->site->hosts;
	while (strcmp(peer->name, node->name) != 0)
		peer++;
	if (!peer->is_on)
		return NULL;
	struct site_link *link = open_link(h);
	link->peer = open_link(peer);
	link->peer->peer = link;
	post(h->site, (struct site_message){ .kind = SITE_OPEN, .host = h, .link = link });
	return link;
}

static void post_bytes(struct site_link *to, const uint8_t *bytes, size_t n)
{
	post(to->host->site, (struct site_message){ SITE_BYTES, to->host, to, memory_copy(bytes, n), n });
}

static void send_bytes(void *link, const uint8_t *bytes, size_t n, void *user)
{
	const struct site_host *h = user;
	struct site_link *to = ((struct site_link *)link)->peer;
	if (bytes[0] == MOVE_YIELDED && h->site->extra_flow != NULL) {
		struct move_message m;
		uint8_t extra[MOVE_MESSAGE_BYTES_MAX];
		CHECK(move_wire_read(bytes, n, &m) == 0);
		m.kind = MOVE_FLOWS;
		m.n_records = 1;
		m.records[0] = *h->site->extra_flow;
		post_bytes(to, extra, move_wire_write(&m, extra));
	}
	post_bytes(to, bytes, n);
}

static bool is_busy(void *link, void *user)
{
	return false;
}

static void close_link(void *link, void *user)
{
	struct site_link *own = link;
	own->is_open = false;
	post(own->host->site, (struct site_message){ .kind = SITE_CLOSE, .host = own->peer->host, .link = own->peer });
}

static bool run(struct addr_ref dip, moves_work_fn *work, void *arg, void *user)
{
	work(&((struct site_host *)user)->dp.agent, arg);
	return true;
}

static bool place(const struct dip_info *dip, void *user)
{
	struct site_host *h = user;
	struct change put = { .key = object_key_of_addr(OBJECT_DIP, &dip->dip), .dip = *dip };
	CHECK(store_apply(&h->store, &put) == 0);
	use_store(h, &(struct config_change){ .is_all = true });
	return true;
}

static void on_arrived(const struct dip_info *dip, void *user)
{
}

static void ask(const struct dip_info *step, void *user)
{
	struct site_host *h = user;
	post(h->site, (struct site_message){ .kind = SITE_STEP, .host = h, .bytes = memory_copy(step, sizeof *step) });
}

static void commit_step(struct site_host *h, const struct dip_info *step)
{
	char author[IDENTITY_TEXT_BYTES];
	struct change put = { .key = object_key_of_addr(OBJECT_DIP, &step->dip), .dip = *step };
	CHECK(text_format(author, sizeof author, "agent/%s", h->name));
	if (!h->is_cut_off && site_apply(h->site, author, &put, 1))
		moves_on_answer(&h->moves, step);
}

static void deliver(const struct site_message *m)
{
	struct site_host *h = m->host;
	switch (m->kind) {
	case SITE_OPEN: moves_on_open(&h->moves, m->link); break;
	case SITE_BYTES:
		moves_on_bytes(&h->moves, m->link, m->link->peer->host->name, m->bytes, m->n_bytes, h->site->now);
		break;
	case SITE_CLOSE:
		m->link->is_open = false;
		moves_on_close(&h->moves, m->link);
		break;
	case SITE_STEP: commit_step(h, m->bytes); break;
	}
	(void)moves_poll(&h->moves, h->site->now);
}

void site_exchange_messages(struct site *s)
{
	for (int i = 0; i < N_HOSTS; i++)
		if (s->hosts[i].is_on)
			(void)moves_poll(&s->hosts[i].moves, s->now);
	for (const struct site_message *m = s->messages; m < s->messages + s->n_messages; m++) {
		if (m->host->is_on && (m->kind == SITE_STEP || m->link->is_open))
			deliver(m);
		memory_free(m->bytes);
	}
	s->n_messages = 0;
}

void site_host_on_frame(struct site_host *h, int interface)
{
	char name[NAME_BYTES];
	CHECK(text_format(name, sizeof name, "vnet%d", interface));
	moves_on_frame(&h->moves, name, h->site->now);
	site_exchange_messages(h->site);
}

// ---- The process ----

static void init_agent(struct site_host *h)
{
	const struct site *s = h->site;
	const struct ip_addr *own = &s->addrs[FIRST_HOST + (h - s->hosts)];
	const struct ip_addr gateway = test_addr(s->is_ip6 ? MUX_GATEWAY6 : MUX_GATEWAY);
	struct agent_settings settings = { .uplink_mac = TEST_MAC_B, .mss = 1440, .mtu = MUX_MTU };
	struct agent *a = &h->dp.agent;
	if (s->is_ip6) {
		struct nd_info nd = { .type = ICMP6_NEIGHBOR_ADVERTISEMENT, .has_mac = true, .is_solicited = true };
		nd.mac = GATEWAY_MAC;
		memcpy(nd.target, gateway.bytes, sizeof nd.target);
		memcpy(settings.address6, own->bytes, sizeof settings.address6);
		agent_init(a, &settings, &gateway, 1);
		neighbor_table_on_nd(&a->neighbors6, &nd, s->now);
	} else {
		struct arp_info arp = { .operation = ARP_REPLY, .sender_mac = GATEWAY_MAC };
		arp.sender_ip = ip_addr_to_v4(&gateway);
		settings.address = ip_addr_to_v4(own);
		agent_init(a, &settings, &gateway, 1);
		neighbor_table_on_arp(&a->neighbors, &arp, s->now);
	}
}

static void open_flow_file(struct site_host *h, bool keeps_flows)
{
	const size_t n_bytes = flow_table_bytes(N_FLOWS);
	const struct mono_time now = h->site->now;
	struct flow_table flows;
	if (h->flow_file == NULL)
		h->flow_file = memory_aligned(4096, (n_bytes + 4095) & ~(size_t)4095);
	if (keeps_flows)
		CHECK(flow_table_attach(&flows, h->flow_file, n_bytes, N_FLOWS, FLOW_OWNER, h->handles, now, NULL) == 0);
	else
		flow_table_init(&flows, h->flow_file, N_FLOWS, h->site->seed, FLOW_OWNER, h->handles, now);
	agent_use_flows(&h->dp.agent, &flows);
}

// It begins with the configuration and the leases that the last process saved.
void site_host_start(struct site_host *h, bool keeps_flows)
{
	static const struct snat_limits limits = {
		.n_dips = 16, .n_blocks = 4096, .n_destinations = 1024, .n_mappings = 1024
	};
	const struct snat_control_config snat = { .host = h->name, .dp = &h->dp, .handles = h->handles };
	struct site *s = h->site;
	const uint64_t now_ms = s->now.us / 1000;
	init_agent(h);
	h->dp.agent.fastpath = fastpath_create(N_FLOWS, s->seed);
	open_flow_file(h, keeps_flows);
	CHECK(snat_create(&limits, s->seed, s->now.us, s->now, &h->dp.agent.snat, NULL) == 0);
	agent_set_now(&h->dp.agent, s->now);
	snat_control_init(&h->snat, &snat, now_ms);
	use_store(h, &(struct config_change){ .is_all = true });
	CHECK(snat_control_load(&h->snat, &h->saved_leases, 0, now_ms) == 0);
	snat_control_on_link(&h->snat, true, now_ms);
	(void)snat_control_send_orders(&h->snat);
	h->moves = (struct moves){ .host = h->name,
		                       .store = &h->store,
		                       .handles = h->handles,
		                       .flow_capacity = N_FLOWS,
		                       .network_follows = s->network_follows,
		                       .io = { connect_to, send_bytes, is_busy, close_link, run, place, on_arrived, ask, h } };
	CHECK(moves_on_store(&h->moves, s->now) == 0);
	distribution_init(&h->subscription, AUDIENCE_AGENT, h->name, h->store.cluster.cluster_id, h->store.version,
	                  h->snat.lease_version, &s->state);
	h->is_on = true;
}

void site_host_stop(struct site_host *h)
{
	snat_image_fini(&h->saved_leases);
	CHECK(snat_control_get(&h->snat, &h->saved_leases) == 0);
	moves_fini(&h->moves);
	snat_control_fini(&h->snat);
	snat_destroy(h->dp.agent.snat);
	fastpath_destroy(h->dp.agent.fastpath);
	agent_config_destroy(h->config);
	agent_config_destroy(h->spare);
	h->config = h->spare = NULL;
	h->is_on = false;
}
