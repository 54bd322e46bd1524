#include "manager/clients/cli/doctor/local_peers.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/reason.h"
#include "common/io/os/scoped.h"
#include "common/model/shared_names.h"
#include "common/io/os/clock.h"
#include "common/io/rpc/conn_source.h"
#include "common/model/conditions/conditions.h"
#include "common/model/ip_addr.h"
#include "common/model/value_text.h"
#include "manager/clients/api/status/findings.h"
#include "manager/clients/rpc/client.h"
#include "manager/clients/cli/shell/socket_addr.h"

#define CLOCK_MOST_MS 2000
#define CUT_OFF_REPAIR "first repair this machine's network, as the checks above say"

// ---- managers ----

// The other clock's time must lie between the query and its answer, or one of the two clocks is wrong.
static uint64_t clock_distance_ms(const struct moment *asked, uint64_t theirs_ms)
{
	if (theirs_ms < asked->from_ms)
		return asked->from_ms - theirs_ms;
	return theirs_ms > asked->to_ms ? theirs_ms - asked->to_ms : 0;
}

// Reports a failure and returns false if the clocks differ.
static bool check_clock(const struct moment *asked, const char *manager, const struct cluster_reply *reply,
                        struct report *r)
{
	const uint64_t theirs_us = counter_value(reply->counters, reply->n_counters, LINK_CLOCK_COUNTER, 0);
	const uint64_t distance_ms = clock_distance_ms(asked, theirs_us / 1000);
	if (theirs_us == 0 || distance_ms < CLOCK_MOST_MS) // 0: the manager hides its clock from this role
		return true;
	report_add(r, "clock", CHECK_FAIL, "run chrony or systemd-timesyncd on both",
	           "it differs from that of %s by %llu.%llu s", manager, (unsigned long long)(distance_ms / 1000),
	           (unsigned long long)(distance_ms % 1000 / 100));
	return false;
}

// Asks all managers. Like the node itself, this also tries the node's own address as the source, which leads through a
// dedicated NIC.
static int query_managers(const struct machine *m, struct message *replies, bool *ok, struct error *errs)
{
	static const struct ip_addr any;
	const struct message request = { .type = MESSAGE_CLUSTER_REQUEST };
	const struct ip_addr *own = &m->node.address.addr;
	TRY(client_ask_all(m->credentials, m->n_managers, m->managers, m->timeout_ms, &request, replies, ok, errs));
	if (ip_addr_is_unspecified(own) || m->node.uplink_is_shared)
		return 0;
	for (uint32_t i = 0; i < m->n_managers; i++)
		if (ok[i] || errs[i].code == ERR_DENIED || error_reason(&errs[i]) == REASON_PORT_CLOSED)
			return 0;
	conn_set_default_sources(own, ip_addr_is_v4(own) ? &m->node.address6.addr : own);
	const int code =
		client_ask_all(m->credentials, m->n_managers, m->managers, m->timeout_ms, &request, replies, ok, errs);
	conn_set_default_sources(&any, &any);
	return code;
}

void check_managers(struct machine *m, struct report *r)
{
	static struct message replies[REPLICAS_MAX];
	static struct error errs[REPLICAS_MAX];
	bool ok[REPLICAS_MAX];
	uint32_t n_agreeing = 0; // clocks
	struct moment asked = { .from_ms = clock_ms(CLOCK_REALTIME) };
	if (m->credentials == nullptr) {
		report_add(r, "managers", CHECK_WARN, nullptr, "cannot ask them without a certificate");
		return;
	}
	if (query_managers(m, replies, ok, errs) != 0) {
		report_add(r, "managers", CHECK_FAIL, nullptr, "out of memory");
		return;
	}
	asked.to_ms = clock_ms(CLOCK_REALTIME);
	for (uint32_t i = 0; i < m->n_managers; i++) {
		if (!ok[i]) {
			report_add(r, "managers", CHECK_FAIL, m->is_cut_off ? CUT_OFF_REPAIR : findings_manager_repair(&errs[i]),
			           "%s does not answer: %s", m->managers[i], errs[i].text);
			continue;
		}
		report_add(r, "managers", CHECK_OK, nullptr, "%s answers", m->managers[i]);
		if (replies[i].type == MESSAGE_CLUSTER_REPLY)
			n_agreeing += check_clock(&asked, m->managers[i], &replies[i].cluster, r);
		message_fini(&replies[i]);
	}
	if (n_agreeing > 0)
		report_add(r, "clock", CHECK_OK, nullptr, "it agrees with %s",
		           n_agreeing == 1 ? "that of a manager" : "those of managers");
}

// ---- ports ----

// Returns 0 or errno, which is ETIMEDOUT if the peer does not answer.
static int try_connect(const struct ip_addr *addr, uint16_t port, uint32_t timeout_ms)
{
	const union socket_addr to = socket_addr_of(addr, port);
	int error = 0;
	socklen_t size = sizeof error;
	SCOPED_FD const int fd = socket(to.any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return errno;
	struct pollfd p = { .fd = fd, .events = POLLOUT };
	if (connect(fd, &to.any, sizeof to) != 0 && errno != EINPROGRESS)
		return errno;
	if (poll(&p, 1, (int)timeout_ms) <= 0)
		return ETIMEDOUT;
	if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0)
		return errno;
	return error;
}

void check_raft_ports(struct machine *m, struct report *r)
{
	for (uint32_t i = 0; i < m->manager.n_replicas; i++) {
		const struct replica_info *other = &m->manager.replicas[i];
		struct ip_addr addr;
		uint16_t port;
		if (other->id == m->manager.id || ip_endpoint_parse(other->raft, &addr, &port, nullptr) != 0)
			continue;
		int error = try_connect(&addr, port, m->timeout_ms);
		if (error == 0)
			report_add(r, "raft-ports", CHECK_OK, nullptr, "%s takes connections", other->raft);
		else
			report_add(
				r, "raft-ports", CHECK_FAIL,
				error == ECONNREFUSED
					? "start ananta-manager there. If it answers above, check its `raft` address and the firewalls"
					: "open this TCP port in the firewalls, and check the route",
				"%s: %s", other->raft, strerror(error));
	}
}

// ---- the agent ----

void check_agent(struct machine *m, struct report *r)
{
	const struct message request = { .type = MESSAGE_STATUS_REQUEST };
	struct message reply;
	struct error err = {};
	uint32_t n_bad = 0;
	if (client_ask(nullptr, m->local_socket, m->timeout_ms, &request, &reply, &err) != 0) {
		const char *repair =
			m->is_running ? "the agent is running: check `local_socket`, and see its log" : "start ananta-agent";
		report_add(r, "agent", CHECK_FAIL, geteuid() != 0 ? "run this command as root" : repair, "%s: %s",
		           m->local_socket, err.text);
		return;
	}
	for (uint32_t i = 0; reply.type == MESSAGE_STATUS_REPLY && i < reply.status.n_dips; i++) {
		const struct dip_status *dip = &reply.status.dips[i];
		if (strcmp(dip->state, "attached") == 0)
			continue;
		n_bad++;
		const char *repair = "start the VM, or detach it with `anantactl host detach`";
		if (ip_addr_equal(&dip->dip, &m->node.address.addr) || ip_addr_equal(&dip->dip, &m->node.address6.addr))
			repair = "restart ananta-agent, which creates the interface " SHARED_MACHINE_PORT;
		report_add(r, "vm-ports", CHECK_FAIL, repair, "%s: %s", IP_ADDR_TEXT(&dip->dip), dip->state);
	}
	for (uint32_t i = 0; reply.type == MESSAGE_STATUS_REPLY && i < reply.status.n_troubles; i++) {
		const struct trouble *t = &reply.status.troubles[i];
		if (m->has_silent_gateway && trouble_is(t, TROUBLE_NO_GATEWAY))
			continue;
		if (trouble_is(t, TROUBLE_UPLINK_DOWN) || trouble_is(t, TROUBLE_LONG_FRAMES_LOST)) // local_uplinks.c has them
			continue;
		report_add(r, t->what, CHECK_FAIL, fault_rows[fault_parse(t->what)].repair, "%s: %s", t->object, t->cause);
	}
	if (n_bad == 0)
		report_add(r, "vm-ports", CHECK_OK, nullptr, "all DIPs of this host have their interface");
	message_fini(&reply);
}
