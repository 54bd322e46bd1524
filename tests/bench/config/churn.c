// What one change costs a leader, a mux and an agent in the cloud of tests/support/cloud.h.
//
// The leader has a subscription for every host and for one mux, and encodes all their updates. The mux and two agents decode and apply theirs.
// Hosts share their tenants in blocks: the changes happen on the first host of block 0, a new VM there belongs to a tenant of block 1, and
// between the rounds VMs stop and start in block 2. Each figure is the median of the rounds, so the rare doubling of a table does not count.
// Under callgrind, each measurement is also a dump with the name "EVENT/ROLE".
#include <malloc.h>
#include <stdlib.h>
#include <time.h>
#include <valgrind/callgrind.h>

#include "manager/core/distribution/distribution.h"
#include "manager/core/snat/snat_view.h"
#include "tests/bench/config/cores.h"
#include "tests/bench/config/measures.h"
#include "tests/support/cloud_state.h"

enum { N_ROUNDS = 3, CHURN_VMS = 4 };
enum { ATTACH, DETACH, STOP, START, VIP_CHANGE, NEW_HOST, RETURN, EVACUATION, N_EVENTS };
enum { LEADER, MUX, AGENT, NEIGHBOUR, N_ROLES };
enum { MESSAGES, BYTES, CPU_US, N_FIGURES };

static const char *const event_names[] = { "attach",     "detach",   "vm stop",         "vm start",
	                                       "vip change", "new host", "returning agent", "evacuation" };
static const char *const role_names[] = { "leader", "mux", "agent", "other agent" };

struct encoded {
	uint8_t *bytes; // NULL: nothing was sent
	size_t n;
};

struct churn {
	struct cloud cloud;
	struct cluster_state state;
	uint32_t n_subscribers;
	struct distribution *subscribers; // the mux, then the hosts
	uint64_t served_seq; // the last entry of the topics whose followers were served
	uint32_t subscriber_of[N_ROLES];
	struct mux_core *mux;
	struct agent_core *agents[N_ROLES];
	struct encoded inbox[N_ROLES];
	uint32_t round;
	uint32_t new_vm; // of this round
	uint64_t figures[N_EVENTS + 1][N_ROLES][N_FIGURES][N_ROUNDS]; // the last row takes the churn
	double manager_mb;
	double mux_mb;
	double agent_mb;
};

static double heap_mb(void)
{
	const struct mallinfo2 info = mallinfo2();
	return (double)(info.uordblks + info.hblkhd) / 1e6;
}

static uint64_t cpu_us(void)
{
	struct timespec t;
	clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
	return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

// ---- measuring ----

static void resume(struct churn *c, int event, int role)
{
	c->figures[event][role][CPU_US][c->round] -= cpu_us();
	CALLGRIND_TOGGLE_COLLECT;
}

static void suspend(struct churn *c, int event, int role)
{
	CALLGRIND_TOGGLE_COLLECT;
	c->figures[event][role][CPU_US][c->round] += cpu_us();
}

static void dump(int event, int role)
{
	char name[64];
	if (event == N_EVENTS) {
		CALLGRIND_ZERO_STATS;
		return;
	}
	CHECK(text_format(name, sizeof name, "%s/%s", event_names[event], role_names[role]));
	CALLGRIND_DUMP_STATS_AT(name);
}

static void count_message(struct churn *c, int event, int role, size_t n_bytes)
{
	c->figures[event][role][MESSAGES][c->round]++;
	c->figures[event][role][BYTES][c->round] += n_bytes;
}

// ---- the leader and its nodes ----

static void subscribe(struct churn *c, uint32_t host, uint64_t version, uint64_t lease_version)
{
	const struct change put = cloud_put_host(&c->cloud, host);
	distribution_init(&c->subscribers[1 + host], AUDIENCE_AGENT, put.node.name, CLOUD_CLUSTER_ID, version,
	                  lease_version, &c->state);
}

static struct message take_update(struct churn *c, uint32_t subscriber)
{
	struct distribution *d = &c->subscribers[subscriber];
	struct distribution_update u;
	CHECK(distribution_take_update(d, &c->state, LEASE_FLOOR_NONE, &u) == 0);
	CHECK(distribution_on_ack(d, u.to_version, d->sent_lease_version, NULL) == 0);
	touched_list_fini(&u.keys);
	return (struct message){ .type = MESSAGE_UPDATE,
		                     .schema = SCHEMA_KNOWN,
		                     .state_version = u.to_version,
		                     .update = { .from_version = u.from_version,
		                                 .to_version = u.to_version,
		                                 .changes = u.changes,
		                                 .lease_version = u.lease_version,
		                                 .replaces_leases = u.replaces_leases,
		                                 .leases = u.leases } };
}

static void deliver(struct churn *c, int role, struct message m)
{
	if (role == MUX)
		mux_core_on_update(c->mux, &m.update);
	else
		agent_core_on_update(c->agents[role], &m.update);
	message_fini(&m);
}

// The hosts of the new VM's tenant are its own and one block.
static void check_host_of_tenant(const struct churn *c, uint32_t host)
{
	const struct cloud_vm vm = cloud_vm(&c->cloud, c->new_vm);
	const uint32_t block = c->cloud.vms_per_tenant;
	if (host == vm.host || host / block == cloud_vm(&c->cloud, vm.tenant * block).host / block)
		return;
	fprintf(stderr, "config-bench: host %u hears of a member of tenant %u, but has no VM of it\n", host, vm.tenant);
	exit(1);
}

static void send_if_due(struct churn *c, int event, uint32_t subscriber)
{
	if (!distribution_is_due(&c->subscribers[subscriber], &c->state, LEASE_FLOOR_NONE))
		return;
	if (c->cloud.has_networks && (event == ATTACH || event == DETACH) && subscriber > 0)
		check_host_of_tenant(c, subscriber - 1);
	struct message m = take_update(c, subscriber);
	struct encoded sent;
	CHECK(message_encode(&m, &sent.bytes, &sent.n) == 0);
	message_fini(&m);
	count_message(c, event, LEADER, sent.n);
	for (int role = MUX; role < N_ROLES; role++)
		if (c->subscriber_of[role] == subscriber) {
			c->inbox[role] = sent;
			return;
		}
	memory_free(sent.bytes);
}

static void receive(struct churn *c, int event, int role)
{
	struct encoded *in = &c->inbox[role];
	if (in->bytes != NULL) {
		struct message m;
		resume(c, event, role);
		CHECK(message_decode(in->bytes, in->n, &m, NULL) == 0);
		deliver(c, role, m);
		suspend(c, event, role);
		count_message(c, event, role, in->n);
		memory_free(in->bytes);
		in->bytes = NULL;
	}
	dump(event, role);
}

static void send_to_followers(struct churn *c, int event, const struct topic *t)
{
	const bool is_for_all = topic_is_for_all(t);
	for (uint32_t i = 1; is_for_all && i < c->n_subscribers; i++)
		send_if_due(c, event, i);
	if (t->id.kind == TOPIC_HOST)
		send_if_due(c, event, 1 + cloud_host_number(t->id.name));
	for (uint32_t i = 0; i < t->followers.n; i++)
		send_if_due(c, event, 1 + cloud_host_number(t->followers.items[i]->host->id.name));
}

// As the leader does: the mux, then the followers of each topic that has changed.
static void distribute(struct churn *c, int event)
{
	const struct topics *topics = &c->state.audiences.topics;
	resume(c, event, LEADER);
	for (int role = MUX; role < N_ROLES; role++)
		send_if_due(c, event, c->subscriber_of[role]);
	while (c->served_seq < topics->last_seq)
		send_to_followers(c, event, topics_entry(topics, ++c->served_seq)->topic);
	send_if_due(c, event, c->n_subscribers - 1); // it may be new
	suspend(c, event, LEADER);
	dump(event, LEADER);
	for (int role = MUX; role < N_ROLES; role++)
		receive(c, event, role);
}

static void run_command(struct churn *c, int event, struct change_list *changes)
{
	resume(c, event, LEADER);
	cloud_state_apply(&c->state, changes);
	if (event == NEW_HOST)
		subscribe(c, c->n_subscribers++ - 1, 0, 0);
	suspend(c, event, LEADER);
	distribute(c, event);
}

// ---- what happens ----

static void run_put(struct churn *c, int event, struct change put)
{
	struct change_list changes = { 0 };
	CHECK(change_list_append(&changes, &put) == 0);
	run_command(c, event, &changes);
}

static void run_vm(struct churn *c, int event, uint32_t vm, enum cloud_event what)
{
	struct change_list changes = { 0 };
	cloud_add_event(&c->cloud, cloud_vm(&c->cloud, vm), what, &changes);
	run_command(c, event, &changes);
}

static void run_churn(struct churn *c, uint32_t first_vm, enum cloud_event what)
{
	struct change_list changes = { 0 };
	for (uint32_t i = 0; i < CHURN_VMS; i++) {
		cloud_add_event(&c->cloud, cloud_vm(&c->cloud, first_vm + i * c->cloud.vms_per_tenant / CHURN_VMS), what,
		                &changes);
		cloud_state_apply(&c->state, &changes);
	}
	distribute(c, N_EVENTS);
}

static void run_round(struct churn *c)
{
	const struct cloud *cloud = &c->cloud;
	const uint32_t vm = c->round * cloud->n_hosts; // of host 0, as all below
	c->new_vm = cloud_n_vms(cloud) + vm;
	run_vm(c, ATTACH, c->new_vm, CLOUD_ATTACH);
	run_vm(c, DETACH, c->new_vm, CLOUD_DETACH);
	run_vm(c, STOP, vm, CLOUD_STOP);
	run_vm(c, START, vm, CLOUD_START);
	run_put(c, VIP_CHANGE,
	        cloud_put_vip(cloud, (vm + N_ROUNDS * cloud->n_hosts) / cloud->vms_per_vip, cloud->has_ip6, 2));
	run_put(c, NEW_HOST, cloud_put_host(cloud, cloud->n_hosts + c->round));

	const uint64_t version = c->state.store.version;
	const uint64_t lease_version = c->state.snat.version;
	run_churn(c, vm + 2 * cloud->vms_per_tenant, CLOUD_STOP);
	run_churn(c, vm + 2 * cloud->vms_per_tenant, CLOUD_START);
	resume(c, RETURN, LEADER);
	subscribe(c, 0, version, lease_version);
	suspend(c, RETURN, LEADER);
	distribute(c, RETURN);
}

static void run_move_step(struct churn *c, struct cloud_vm vm, uint32_t host, enum move_step step)
{
	struct change_list changes = { 0 };
	vm.host = host;
	cloud_add_move_step(&c->cloud, vm, step, &changes);
	run_command(c, EVACUATION, &changes);
}

// Each VM of a host moves to another host. Every step goes out at once, although a real leader would gather those of
// a wide tenant (fanout.h), so the figures are those of a slow evacuation.
static void run_evacuation(struct churn *c)
{
	const struct cloud *cloud = &c->cloud;
	const uint32_t source = 2 + c->round; // neither of the two agents
	for (uint32_t i = 0; i < cloud->vms_per_host; i++) {
		const struct cloud_vm vm = cloud_vm(cloud, source + i * cloud->n_hosts);
		const uint32_t target = 2 + N_ROUNDS + i;
		run_move_step(c, vm, target, MOVE_PREPARE);
		run_move_step(c, vm, target, MOVE_SWITCH);
		run_move_step(c, vm, source, MOVE_LEAVE);
	}
}

static void begin_agent(struct churn *c, int role, uint32_t host)
{
	const double before_mb = heap_mb();
	subscribe(c, host, 0, 0);
	c->subscriber_of[role] = 1 + host;
	c->agents[role] = agent_core_create(c->subscribers[1 + host].node);
	deliver(c, role, take_update(c, 1 + host));
	c->agent_mb = heap_mb() - before_mb;
}

// Object by object, as a leader streams it: a list of all of them would be larger than the state.
static void begin_mux(struct churn *c)
{
	const double before_mb = heap_mb();
	const struct store *store = &c->state.store;
	struct distribution *d = &c->subscribers[0];
	distribution_init(d, AUDIENCE_MUX, store_mux(store, 0)->name, 0, 0, 0, &c->state);
	d->streams_snapshots = true;
	c->mux = mux_core_create(c->cloud.has_ip6 && !c->cloud.has_vias);
	struct message m = take_update(c, 0);
	d->streams_snapshots = false; // a further snapshot is to show in the figures

	struct store_cursor cursor = { 0 };
	for (struct change object; store_walk(store, &cursor, &object);) {
		struct change copy;
		if (!distribution_mux_holds(d, store, &object.key))
			continue;
		CHECK(change_copy(&object, &copy) == 0);
		mux_core_add(c->mux, &copy);
	}
	struct snat_view *view;
	int code = snat_view_create(&c->state.snat, &view);
	for (uint32_t vip = 0; code == 0;)
		code = snat_view_next_leases(view, &vip, &m.update.leases);
	CHECK(code == ERR_NOT_FOUND);
	snat_view_destroy(view);
	deliver(c, MUX, m);
	c->mux_mb = heap_mb() - before_mb;
}

static void begin(struct churn *c, bool is_restored)
{
	c->n_subscribers = 1 + c->cloud.n_hosts;
	c->subscribers = memory_array(c->n_subscribers + N_ROUNDS, sizeof *c->subscribers);
	CHECK(c->subscribers != NULL);
	const double before_mb = heap_mb();
	if (is_restored)
		cloud_state_restore(&c->state, &c->cloud);
	else
		cloud_state_init(&c->state, &c->cloud);
	c->manager_mb = heap_mb() - before_mb;
	c->served_seq = c->state.audiences.topics.last_seq;
	begin_mux(c);
	for (uint32_t host = 0; host < c->cloud.n_hosts; host++) {
		subscribe(c, host, c->state.store.version, c->state.snat.version);
		struct message greeting = take_update(c, 1 + host);
		message_fini(&greeting);
	}
	begin_agent(c, AGENT, 0);
	begin_agent(c, NEIGHBOUR, c->cloud.has_locators ? 1 : c->cloud.vms_per_tenant);
}

// ---- report ----

static int compare_figures(const void *a, const void *b)
{
	return (*(const uint64_t *)a > *(const uint64_t *)b) - (*(const uint64_t *)a < *(const uint64_t *)b);
}

static unsigned long long median(uint64_t rounds[N_ROUNDS])
{
	qsort(rounds, N_ROUNDS, sizeof *rounds, compare_figures);
	return rounds[N_ROUNDS / 2];
}

// Counts what the hosts announce, and the muxes for networks.prefixes. Public VIPs are left out.
static uint32_t count_routes(const struct store *store)
{
	uint32_t n = store->settings.n_network_prefixes;
	for (uint32_t i = 0; i < store->hosts.n; i++)
		n += store_host(store, i)->n_prefixes;
	for (uint32_t i = 0; i < store->dips.n; i++)
		n += dip_info_needs_route(store_dip(store, i));
	return n;
}

static void print_report(struct churn *c, bool is_json)
{
	const int first = c->cloud.has_locators ? EVACUATION : ATTACH;
	const int end = c->cloud.has_locators ? N_EVENTS : EVACUATION;
	if (c->cloud.has_locators && !is_json)
		printf("%u routes in the fabric, beside those of public VIPs\n", count_routes(&c->state.store));
	printf(is_json ? "{ \"hosts\": %u, \"dips\": %u, \"vips\": %u,\n"
	                 "  \"memory_mb\": { \"manager\": %.1f, \"mux\": %.1f, \"agent\": %.1f },\n  \"costs\": ["
	               : "%u hosts, %u DIPs, %u VIPs; state and tables: manager %.1f MB, mux %.1f MB, agent %.1f MB\n\n"
	                 "event            role          messages      bytes     CPU us",
	       c->cloud.n_hosts, c->state.store.dips.n, c->state.store.vips.n, c->manager_mb, c->mux_mb, c->agent_mb);
	for (int event = first; event < end; event++)
		for (int role = 0; role < N_ROLES; role++) {
			uint64_t(*f)[N_ROUNDS] = c->figures[event][role];
			printf(is_json && event + role > first ? ",\n" : "\n");
			printf(is_json ? "    { \"event\": \"%s\", \"role\": \"%s\", \"messages\": %llu, \"bytes\": %llu, "
			                 "\"cpu_us\": %llu }"
			               : "%-16s %-12s %9llu %10llu %10llu",
			       event_names[event], role_names[role], median(f[MESSAGES]), median(f[BYTES]), median(f[CPU_US]));
		}
	printf(is_json ? " ] }\n" : "\n");
}

void bench_churn(const struct bench_options *o)
{
	static struct churn c;
	c.cloud = o->cloud;
	begin(&c, o->is_restored);
	CALLGRIND_START_INSTRUMENTATION;
	for (; c.round < N_ROUNDS; c.round++) {
		if (c.cloud.has_locators)
			run_evacuation(&c);
		else
			run_round(&c);
	}
	CALLGRIND_STOP_INSTRUMENTATION;
	for (uint32_t i = 0; i < c.n_subscribers; i++) // no update went uncounted
		CHECK(!distribution_is_due(&c.subscribers[i], &c.state, LEASE_FLOOR_NONE));
	print_report(&c, o->is_json);
}
