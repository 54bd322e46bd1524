#include "tests/bench/manager/players.h"

#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/check.h"
#include "tests/support/test_pki.h"

#define CONNECTING_MAX 32 // of all processes, at the start

static int on_update(struct update *u, void *user)
{
	struct players *p = user;
	p->n_updates += u->changes.n + u->leases.n > 0; // a bookmark has neither
	p->n_snapshots += update_is_snapshot(u);
	return 0;
}

static void on_status_request(struct node_status *status, void *user)
{
	(void)text_copy(status->state, sizeof status->state, "ready");
}

static void on_state(bool is_up, const struct error *err, void *user)
{
	struct players *p = user;
	p->n_up += is_up ? 1U : -1U;
	p->n_downs += !is_up;
}

static struct change node_at(const struct cloud *cloud, enum node_role role, uint32_t i)
{
	return role == ROLE_MUX ? cloud_put_mux(cloud, i) : cloud_put_host(cloud, i);
}

static struct credentials *issue_credentials(struct change node)
{
	char who[IDENTITY_TEXT_BYTES];
	(void)text_format(who, sizeof who, "%s/%s", node.key.kind == OBJECT_MUX ? "mux" : "agent", node.key.name);
	return test_credentials(who);
}

static void connect_node(uv_loop_t *loop, const struct cluster *cluster, const struct change *node,
                         struct credentials *credentials, struct players *p)
{
	const bool is_mux = node->key.kind == OBJECT_MUX;
	const char *managers[CLUSTER_MAX];
	struct manager_link *link;
	for (uint32_t i = 0; i < cluster->n; i++)
		managers[i] = cluster->managers[i].api;
	const struct manager_link_config config = {
		.managers = managers,
		.n_managers = cluster->n,
		.credentials = credentials,
		.subscribes = true,
		.subscribe = { .role = is_mux ? ROLE_MUX : ROLE_AGENT, .node = node->node, .program_version = ANANTA_VERSION },
		.handler = { .on_update = on_update, .on_status_request = on_status_request, .on_state = on_state },
		.user = p,
	};
	CHECK(manager_link_create(loop, &config, &link, &(struct error){ 0 }) == 0);
	credentials_unref(config.credentials);
}

static void on_wake(uv_timer_t *timer)
{
}

// Until the process is killed. All certificates are made before the first node connects, so that they delay no pings.
static void play(struct players *p, const struct cluster *cluster, const struct cloud *cloud, enum node_role role,
                 uint32_t first)
{
	const uint32_t n = p->n_nodes - first < PLAYER_NODES ? p->n_nodes - first : PLAYER_NODES;
	struct credentials *credentials[PLAYER_NODES];
	uv_loop_t loop;
	uv_timer_t wake;
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	uv_loop_init(&loop);
	uv_timer_init(&loop, &wake);
	uv_timer_start(&wake, on_wake, CLUSTER_POLL_MS, CLUSTER_POLL_MS);
	for (uint32_t i = 0; i < n; i++, p->n_issued++)
		credentials[i] = issue_credentials(node_at(cloud, role, first + i));
	for (uint32_t i = 0; i < n; i++) {
		const struct change node = node_at(cloud, role, first + i);
		while (p->n_issued < p->n_nodes || p->n_up + CONNECTING_MAX < first + i)
			uv_run(&loop, UV_RUN_ONCE);
		connect_node(&loop, cluster, &node, credentials[i], p);
	}
	uv_timer_stop(&wake);
	uv_run(&loop, UV_RUN_DEFAULT);
	_exit(1);
}

struct players *players_begin(const struct cluster *cluster, const struct cloud *cloud, enum node_role role, uint32_t n)
{
	struct players *p = mmap(NULL, sizeof *p, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	CHECK(p != MAP_FAILED && n <= LIMIT_HOSTS);
	p->n_nodes = n;
	for (uint32_t first = 0; first < n; first += PLAYER_NODES) {
		const pid_t pid = fork();
		CHECK(pid >= 0);
		if (pid == 0)
			play(p, cluster, cloud, role, first);
		p->pids[p->n_pids++] = pid;
	}
	return p;
}

void players_end(struct players *p)
{
	for (uint32_t i = 0; i < p->n_pids; i++)
		CHECK(kill(p->pids[i], SIGKILL) == 0 && waitpid(p->pids[i], NULL, 0) == p->pids[i]);
	munmap(p, sizeof *p);
}
