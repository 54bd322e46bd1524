#include "tests/unit/manager/cluster.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "common/model/counters/counter_info.h"
#include "tests/support/test_pki.h"
#include "tests/support/tmpdir.h"
#include "tests/unit/manager/objects.h"
#include "tests/unit/manager/ports.h"

bool cluster_has_default_timers;

static void write_config(const struct cluster *c, uint32_t i)
{
	FILE *file = fopen(c->managers[i].config, "w");
	CHECK(file != NULL);
	const char *timers = cluster_has_default_timers ? "" : "\"heartbeat_ms\": 40, \"election_ms\": 400, ";
	fprintf(file, "{ \"id\": %u, \"data_dir\": \"%s/%u\", \"tls\": \"%s/tls%u\", %s\"cluster\": [", i + 1, c->dir,
	        i + 1, c->dir, i + 1, timers);
	for (uint32_t k = 0; k < c->n; k++)
		fprintf(file, "%s { \"id\": %u, \"api\": \"%s\", \"raft\": \"%s\" }", k == 0 ? "" : ",", k + 1,
		        c->managers[k].api, c->managers[k].raft);
	fprintf(file, " ] }\n");
	fclose(file);
}

static void write_certificates(struct cluster *c)
{
	char dir[96];
	char identity[32];
	for (uint32_t i = 0; i < CLUSTER_MAX; i++) {
		(void)text_format(dir, sizeof dir, "%s/tls%u", c->dir, i + 1);
		(void)text_format(identity, sizeof identity, "manager/%u", i + 1);
		test_pki_write(dir, identity);
	}
	(void)text_format(dir, sizeof dir, "%s/operator", c->dir);
	test_pki_write(dir, "operator/test");
	setenv("ANANTA_TLS", dir, 1);
	c->operator_credentials = test_credentials("operator/test");
}

// In front of whatever else is preloaded, so that a slow disk and a wrong clock act on virtual time.
static void preload_faults(const struct cluster *c, uint32_t i)
{
	char text[1024];
	const char *others = getenv("LD_PRELOAD");
	CHECK(text_format(text, sizeof text, "%s:%s", ANANTA_FAULTS, others != NULL ? others : ""));
	setenv("LD_PRELOAD", text, 1);
	(void)text_format(text, sizeof text, "%s/faults%u", c->dir, i + 1);
	setenv("RUNTIME_DIRECTORY", text, 1);
	setenv("ASAN_OPTIONS", "verify_asan_link_order=0", 1); // ASan otherwise insists on being loaded first
}

void cluster_start(struct cluster *c, uint32_t i)
{
	pid_t parent = getpid();
	pid_t pid = fork();
	CHECK(pid >= 0);
	if (pid > 0) {
		c->managers[i].pid = pid;
		return;
	}
	char log[128];
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (getppid() != parent)
		_exit(1);
	(void)text_format(log, sizeof log, "%s/log%u", c->dir, i + 1);
	int fd = open(log, O_CREAT | O_APPEND | O_WRONLY, 0600);
	dup2(fd, STDERR_FILENO);
	if (c->has_faults)
		preload_faults(c, i);
	const char *program = c->managers[i].program != NULL ? c->managers[i].program : ANANTA_MANAGER;
	execl(program, program, "--config", c->managers[i].config, NULL);
	_exit(127);
}

static void create_client(struct cluster *c)
{
	struct error err = { 0 };
	struct client_config config = { .n_managers = c->n,
		                            .credentials = c->operator_credentials,
		                            .timeout_ms = CLUSTER_WAIT_MS };
	for (uint32_t i = 0; i < c->n; i++)
		config.managers[i] = c->managers[i].api;
	CHECK(client_create(&config, &c->client, &err) == 0);
}

void cluster_begin(struct cluster *c, uint32_t n)
{
	cluster_begin_in(c, n, test_tmpdir());
}

void cluster_disturb(struct cluster *c, uint32_t i, const char *faults)
{
	char path[128];
	char new_path[128];
	(void)text_format(path, sizeof path, "%s/faults%u", c->dir, i + 1);
	(void)mkdir(path, 0700);
	(void)text_format(new_path, sizeof new_path, "%s/faults%u/new", c->dir, i + 1);
	(void)text_format(path, sizeof path, "%s/faults%u/faults", c->dir, i + 1);
	FILE *file = fopen(new_path, "w");
	CHECK(file != NULL);
	fputs(faults, file);
	fclose(file);
	CHECK(rename(new_path, path) == 0);
}

static void begin(struct cluster *c, uint32_t n, const char *parent_dir, bool has_faults, const char *last_program);

void cluster_begin_with_faults(struct cluster *c, uint32_t n)
{
	begin(c, n, test_tmpdir(), true, NULL);
}

void cluster_begin_with(struct cluster *c, uint32_t n, const char *program)
{
	begin(c, n, test_tmpdir(), false, program);
}

void cluster_begin_in(struct cluster *c, uint32_t n, const char *parent_dir)
{
	begin(c, n, parent_dir, false, NULL);
}

static void begin(struct cluster *c, uint32_t n, const char *parent_dir, bool has_faults, const char *last_program)
{
	uint16_t ports[2 * CLUSTER_MAX];
	memset(c, 0, sizeof *c);
	c->has_faults = has_faults;
	signal(SIGPIPE, SIG_IGN);
	log_set_level(LOG_ERROR);
	c->n = n;
	c->managers[n - 1].program = last_program;
	CHECK(text_format(c->dir, sizeof c->dir, "%s/test-cluster-XXXXXX", parent_dir));
	CHECK(mkdtemp(c->dir) != NULL);
	find_free_ports(ports, 2 * CLUSTER_MAX);
	for (uint32_t i = 0; i < CLUSTER_MAX; i++) {
		(void)text_format(c->managers[i].api, sizeof c->managers[i].api, "127.0.0.1:%u", ports[2 * i]);
		(void)text_format(c->managers[i].raft, sizeof c->managers[i].raft, "127.0.0.1:%u", ports[2 * i + 1]);
		(void)text_format(c->managers[i].config, sizeof c->managers[i].config, "%s/m%u.json", c->dir, i + 1);
	}
	write_certificates(c);
	for (uint32_t i = 0; i < n; i++)
		write_config(c, i);
	for (uint32_t i = 0; i < n; i++)
		cluster_start(c, i);
	create_client(c);
}

uint32_t cluster_grow(struct cluster *c)
{
	CHECK(c->n < CLUSTER_MAX);
	uint32_t i = c->n++;
	write_config(c, i);
	cluster_start(c, i);
	return i;
}

int cluster_wait_exit(struct cluster *c, uint32_t i)
{
	int status;
	CHECK(waitpid(c->managers[i].pid, &status, 0) == c->managers[i].pid);
	c->managers[i].pid = 0;
	return status;
}

void cluster_kill(struct cluster *c, uint32_t i, int signal_number)
{
	CHECK(c->managers[i].pid > 0 && kill(c->managers[i].pid, signal_number) == 0);
	(void)cluster_wait_exit(c, i);
}

void cluster_end(struct cluster *c)
{
	char command[96];
	client_destroy(c->client);
	credentials_unref(c->operator_credentials);
	for (uint32_t i = 0; i < c->n; i++)
		if (c->managers[i].pid != 0)
			cluster_kill(c, i, SIGKILL);
	(void)text_format(command, sizeof command, "rm -r %s", c->dir);
	CHECK(system(command) == 0);
}

bool cluster_ask(const struct cluster *c, uint32_t i, struct cluster_reply *ret_reply)
{
	struct message request = { .type = MESSAGE_CLUSTER_REQUEST };
	struct message reply = { 0 };
	struct error err = { 0 };
	if (client_ask(c->operator_credentials, c->managers[i].api, 1000, &request, &reply, &err) != 0)
		return false;
	CHECK(reply.type == MESSAGE_CLUSTER_REPLY);
	*ret_reply = reply.cluster;
	return true;
}

struct manager_link *cluster_link(const struct cluster *c, uv_loop_t *loop)
{
	const char *managers[CLUSTER_MAX];
	struct manager_link *link;
	for (uint32_t i = 0; i < c->n; i++)
		managers[i] = c->managers[i].api;
	struct manager_link_config config = { .managers = managers,
		                                  .n_managers = c->n,
		                                  .credentials = c->operator_credentials };
	CHECK(manager_link_create(loop, &config, &link, NULL) == 0);
	return link;
}

uint32_t cluster_leader(struct cluster *c)
{
	for (;;) {
		struct store state;
		struct error err = { 0 };
		if (client_query(c->client, query_all(OBJECT_CLUSTER, 0), &state, &err) !=
		    0) { // waits for a leader that serves
			fprintf(stderr, "no leader: %s\n", err.text);
			abort();
		}
		store_fini(&state);
		struct cluster_reply reply;
		for (uint32_t i = 0; i < c->n; i++)
			if (c->managers[i].pid != 0 && cluster_ask(c, i, &reply) && reply.is_leader)
				return i;
		clock_sleep(CLUSTER_POLL_MS);
	}
}

void cluster_wait_version(struct cluster *c, uint32_t i, uint64_t version)
{
	struct cluster_reply reply = { 0 };
	uint64_t end_ns = uv_hrtime() + CLUSTER_WAIT_MS * 1000000ULL;
	while (!cluster_ask(c, i, &reply) || reply.version != version) {
		if (uv_hrtime() > end_ns) {
			fprintf(stderr, "manager %u has version %llu, not %llu\n", i + 1, (unsigned long long)reply.version,
			        (unsigned long long)version);
			abort();
		}
		clock_sleep(CLUSTER_POLL_MS);
	}
}

// The client's loop does not run between requests: it may not have seen yet that its connection broke, and then a command
// would be lost. A question is simply asked again.
static void refresh_client(struct cluster *c)
{
	struct store state;
	struct error err = { 0 };
	if (client_get_state(c->client, &state, &err) == 0)
		store_fini(&state);
}

int cluster_command(struct cluster *c, const char *command, uint64_t *ret_version, struct error *err)
{
	struct change_list changes = changes_of(command);
	refresh_client(c);
	memset(err, 0, sizeof *err);
	int code = client_command(c->client, &changes, ret_version, err);
	change_list_fini(&changes);
	return code;
}

uint64_t cluster_must(struct cluster *c, const char *command)
{
	uint64_t version = 0;
	struct error err;
	if (cluster_command(c, command, &version, &err) != 0) {
		fprintf(stderr, "%s: %s\n", command, err.text);
		abort();
	}
	return version;
}

// ---- nodes ----

static bool is_covered(const struct lease *run, const struct lease *range)
{
	if (lease_is_renewal(run))
		return ip_addr_equal(&run->dip, &range->dip);
	return lease_has_port(run, range->first_port) && ip_addr_equal(&run->vip, &range->vip) &&
	       lease_range_of_port(run, range->first_port).epoch == range->epoch;
}

static void remove_leases(struct lease_list *list, const struct lease *run)
{
	for (uint32_t i = list->n; i-- > 0;)
		if (is_covered(run, &list->items[i]))
			list->items[i] = list->items[--list->n];
}

static void apply_leases(struct test_node *n, const struct update *u)
{
	if (n->ignores_leases)
		return;
	if (u->replaces_leases)
		lease_list_fini(&n->leases);
	n->n_lease_snapshots += u->replaces_leases;
	n->lease_version = u->lease_version;
	for (uint32_t i = 0; i < u->leases.n; i++) {
		const struct lease *run = &u->leases.items[i];
		if (!u->replaces_leases)
			remove_leases(&n->leases, run);
		if (run->ended_ms == 0)
			CHECK(lease_list_append_ranges(&n->leases, run) == 0);
	}
}

static uint32_t count_ports(const struct test_node *n, const struct ip_addr *dip)
{
	uint32_t n_ports = 0;
	for (uint32_t i = 0; i < n->leases.n; i++)
		if (ip_addr_equal(&n->leases.items[i].dip, dip))
			n_ports += n->leases.items[i].n_ports;
	return n_ports;
}

static void report_paths(struct test_node *n, const struct path_list *asked)
{
	struct message m = { .type = MESSAGE_PATH_REPORT, .is_whole = asked->n == 0 };
	if (n->reaches == NULL)
		return;
	for (uint32_t i = 0; i < asked->n; i++) {
		struct host_path path = asked->items[i];
		path.ip4 = strstr(n->reaches, path.host) != NULL ? PATH_REACHED : PATH_SILENT;
		CHECK(path_list_append(&m.paths, &path) == 0);
	}
	CHECK(manager_link_send(n->link, &m) == 0);
	path_list_fini(&m.paths);
}

static void on_notice(const struct message *m, void *user)
{
	struct test_node *n = user;
	if (m->type == MESSAGE_PATH_ASK) {
		n->may_send_ranges = m->takes_ranges;
		report_paths(n, &m->paths);
	}
	if (m->type == MESSAGE_EXPLAIN_REQUEST) {
		struct message reply = { .type = MESSAGE_EXPLAIN_REPLY, .request_id = m->request_id };
		reply.explained = (struct explain_answer){ .verdict = EXPLAIN_SENT, .to = m->explain.dst };
		CHECK(manager_link_send(n->link, &reply) == 0);
	}
	if (m->type == MESSAGE_CAPTURE_REQUEST && n->on_capture != NULL)
		n->on_capture(&m->capture_request, n);
	if (m->type == MESSAGE_FENCE) {
		n->n_fences += m->is_fenced;
		n->is_fenced = m->is_fenced;
	} else if (m->type == MESSAGE_SNAT_REPLY) {
		struct test_reply *r = &n->replies[n->n_replies++ % TEST_REPLIES_MAX];
		*r = (struct test_reply){ .dip = m->snat_reply.dip, .seq = m->snat_reply.seq };
		r->n_ports = m->snat_reply.n_ports;
		r->err = m->snat_reply.err;
		r->n_held_ports = count_ports(n, &r->dip);
	}
}

static int on_update(struct update *u, void *user)
{
	struct test_node *n = user;
	bool is_snapshot = update_is_snapshot(u);
	n->n_snapshots += is_snapshot;
	apply_leases(n, u);
	CHECK(store_apply_update(&n->store, &u->changes, is_snapshot, u->to_version) == 0);
	return 0;
}

static void on_subscribe(struct subscribe *subscribe, void *user)
{
	const struct test_node *n = user;
	if (n->lacks_position)
		subscribe->position = (struct log_position){ 0 };
}

static void on_status_request(struct node_status *status, void *user)
{
	struct test_node *n = user;
	(void)text_copy(status->state, sizeof status->state, n->state != NULL ? n->state : "ready");
	status->version = n->store.version;
	status->counters = memory_array(2 + 5 * (size_t)n->n_counted_vips, sizeof *status->counters);
	status->n_counters = 1;
	(void)text_copy(status->counters[0].name, sizeof status->counters[0].name, "rx_packets");
	status->counters[0].value = 42;
	if (n->n_displaced > 0)
		status->counters[status->n_counters++] = counter_of_agent(AGENT_vms_displaced, "", n->n_displaced);
	if (status->traffic_ask != NULL && n->on_traffic != NULL)
		status->traffic = n->on_traffic(status->traffic_ask, n);
	for (uint32_t i = 0; i < n->n_counted_vips && i < n->store.vips.n; i++) {
		char vip[IP_ADDR_TEXT_BYTES];
		ip_addr_format(&store_vip(&n->store, i)->vip, vip);
		for (enum mux_counter k = MUX_vip_packets; k < MUX_vip_packets + 5; k++)
			status->counters[status->n_counters++] = counter_of_mux(k, vip, 1000000007ull * i);
	}
	node_troubles_fill(&n->troubles, status);
}

static void send_health(struct test_node *n, const struct health_report *report, bool is_whole)
{
	struct message m = { .type = MESSAGE_HEALTH, .health = *report };
	m.health.is_whole = is_whole;
	(void)manager_link_send(n->link, &m);
}

static void on_state(bool is_up, const struct error *err, void *user)
{
	struct test_node *n = user;
	n->n_ups += is_up;
	if (is_up && n->reports)
		send_health(n, &n->health, true);
	if (is_up)
		node_troubles_on_link_up(&n->troubles);
	if (!is_up && err != NULL)
		n->down_reason = *err;
}

void test_node_begin(struct test_node *n, uv_loop_t *loop, const struct cluster *c, enum node_role role,
                     const char *name, const char *addr)
{
	char identity[IDENTITY_TEXT_BYTES];
	(void)text_format(identity, sizeof identity, "%s/%s", role == ROLE_MUX ? "mux" : "agent", name);
	struct credentials *credentials = test_credentials(identity);
	test_node_begin_with(n, loop, c, role, name, addr, credentials);
	credentials_unref(credentials);
}

void test_node_begin_with(struct test_node *n, uv_loop_t *loop, const struct cluster *c, enum node_role role,
                          const char *name, const char *addr, struct credentials *credentials)
{
	const char *managers[CLUSTER_MAX];
	struct error err = { 0 };
	memset(n, 0, sizeof *n);
	for (uint32_t i = 0; i < c->n; i++)
		managers[i] = c->managers[i].api;
	struct manager_link_config config = {
		.managers = managers,
		.n_managers = c->n,
		.credentials = credentials,
		.subscribes = true,
		.subscribe = { .role = role, .program_version = "test" },
		.handler = { .on_update = on_update,
		             .on_subscribe = on_subscribe,
		             .on_status_request = on_status_request,
		             .on_notice = on_notice,
		             .on_state = on_state },
		.user = n,
	};
	n->loop = loop;
	n->name = name;
	n->troubles.link = &n->link;
	(void)text_copy(config.subscribe.node.name, sizeof config.subscribe.node.name, name);
	config.subscribe.node.addr = addr_of(addr);
	config.subscribe.n_gateways = 1;
	config.subscribe.gateways[0].addr = addr_of("10.0.0.1");
	CHECK(manager_link_create(loop, &config, &n->link, &err) == 0);
}

void test_node_end(struct test_node *n)
{
	manager_link_destroy(n->link);
	uv_run(n->loop, UV_RUN_NOWAIT);
	store_fini(&n->store);
	lease_list_fini(&n->leases);
	health_report_fini(&n->health);
}

void test_node_probed(struct test_node *n, const char *dip, const char *endpoint, const char *cause)
{
	struct probe_result r = { .dip = addr_of(dip), .is_healthy = cause[0] == '\0' };
	uint32_t i = 0;
	CHECK(endpoint_key_parse(endpoint, &r.vip, &r.protocol, &r.port) == 0);
	(void)text_copy(r.cause, sizeof r.cause, cause);
	struct object_key key = probe_result_key(&r);
	for (; i < n->health.n; i++) {
		struct object_key other = probe_result_key(&n->health.items[i]);
		if (object_key_equal(&key, &other))
			break;
	}
	if (i < n->health.n)
		n->health.items[i] = r;
	else
		CHECK(health_report_append(&n->health, &r) == 0);
	n->reports = true;
	if (manager_link_is_up(n->link))
		send_health(n, &(struct health_report){ .n = 1, .items = &r }, false);
}

void test_node_tell_state(struct test_node *n, const char *state)
{
	struct message m = { .type = MESSAGE_STATUS_REPLY, .status = { .role = ROLE_MUX } };
	n->state = state;
	(void)text_copy(m.status.name, sizeof m.status.name, n->name);
	(void)text_copy(m.status.state, sizeof m.status.state, state);
	m.status.n_troubles = n->troubles.list.n;
	m.status.troubles = n->troubles.list.items;
	(void)manager_link_send(n->link, &m);
}

void test_node_tell_overload(struct test_node *n, const struct overload_report *report)
{
	(void)manager_link_send(n->link, &(struct message){ .type = MESSAGE_OVERLOAD, .overload = *report });
}

static bool send_op(struct test_node *n, struct snat_op *op)
{
	struct message m = { .type = MESSAGE_SNAT_ASK };
	m.ops = (struct snat_op_list){ .n = 1, .capacity = 1, .items = op };
	return manager_link_send(n->link, &m) == 0;
}

bool test_node_ask(struct test_node *n, const char *dip, uint64_t seq, uint32_t n_ports)
{
	struct snat_op op = { .kind = SNAT_REQUEST, .dip = addr_of(dip), .seq = seq, .n_ports = n_ports };
	return send_op(n, &op);
}

bool test_node_return(struct test_node *n, const struct lease *lease)
{
	struct snat_op op = { .kind = SNAT_RETURN, .dip = lease->dip, .vip = lease->vip, .epoch = lease->epoch };
	op.first_port = lease->first_port;
	return send_op(n, &op);
}

const struct test_reply *test_node_last_reply(const struct test_node *n)
{
	CHECK(n->n_replies > 0);
	return &n->replies[(n->n_replies - 1) % TEST_REPLIES_MAX];
}

uint32_t test_node_ports(const struct test_node *n, const char *dip)
{
	struct ip_addr addr = addr_of(dip);
	return count_ports(n, &addr);
}

static void on_deadline(uv_timer_t *timer)
{
	fprintf(stderr, "not in time: %s\n", (const char *)timer->data);
	abort();
}

void wait_begin(struct wait *w, uv_loop_t *loop, const char *what)
{
	w->timer.data = (void *)what;
	uv_update_time(loop); // it may not have run for long
	uv_timer_init(loop, &w->timer);
	uv_timer_start(&w->timer, on_deadline, CLUSTER_WAIT_MS, 0);
}

static void on_timer_closed(uv_handle_t *handle)
{
	*(bool *)handle->data = true;
}

void wait_end(struct wait *w)
{
	bool is_closed = false;
	w->timer.data = &is_closed;
	uv_close((uv_handle_t *)&w->timer, on_timer_closed);
	while (!is_closed)
		uv_run(w->timer.loop, UV_RUN_NOWAIT);
}
