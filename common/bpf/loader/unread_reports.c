#include "common/bpf/loader/unread_reports.h"

#include <arpa/inet.h>
#include <linux/filter.h>
#include <linux/if_ether.h>
#include <netpacket/packet.h>
#include <stdcountof.h>
#include <sys/socket.h>
#include <sys/time.h>

#include "common/io/os/scoped.h"

enum { TIMEOUT_US = 250000 }; // the kernel answers within the call that sends

// Sends a request to the filter, and replaces it with the answer. The request is addressed to the machine's own MAC
// address, so it never reaches the wire, whichever version the filter has.
static bool exchange_request(int fd, const uint8_t mac[6], struct cache_request *q)
{
	q->ether_type = htons(CACHE_REQUEST_TYPE);
	memcpy(q->macs, mac, 6);
	return send(fd, q, sizeof *q, 0) == sizeof *q && recv(fd, q, sizeof *q, 0) == sizeof *q && q->format != 0;
}

static bool request_report(int fd, const uint8_t mac[6], uint16_t format, uint16_t traits, uint64_t index,
                           struct cache_report *ret_report)
{
	struct cache_request q = { .format = format, .index = index };
	q.report.traits = traits | CACHE_OF_VM; // without this, the filters of 0.7.0 omit the flows of VMs
	if (!exchange_request(fd, mac, &q))
		return false;
	*ret_report = q.report;
	return true;
}

// Binds the socket for all protocols, because the port drops every received frame before other sockets see it.
static bool listen_for_answers(int fd, uint32_t port_index)
{
	struct sock_filter only_answers[] = {
		BPF_STMT(BPF_LD | BPF_H | BPF_ABS, offsetof(struct cache_request, ether_type)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, CACHE_REQUEST_TYPE, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, sizeof(struct cache_request)), BPF_STMT(BPF_RET | BPF_K, 0)
	};
	const struct sock_fprog filter = { countof(only_answers), only_answers };
	const struct sockaddr_ll port = { .sll_family = AF_PACKET,
		                              .sll_protocol = htons(ETH_P_ALL),
		                              .sll_ifindex = (int)port_index };
	const struct timeval timeout = { .tv_usec = TIMEOUT_US };
	return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof filter) == 0 &&
	       setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) == 0 &&
	       bind(fd, (const struct sockaddr *)&port, sizeof port) == 0;
}

uint32_t unread_reports_fetch(struct filter_set *s, uint32_t port_index, const uint8_t mac[6], uint16_t format)
{
	SCOPED_FD const int fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0);
	struct cache_report report;
	uint32_t n = 0;
	if (fd < 0 || !listen_for_answers(fd, port_index))
		return 0;
	// With this trait, the filters also report the records that the flow table would explain.
	const uint16_t traits = format == CACHE_RECORD_FORMAT && s->replies.has_no_flows ? CACHE_ESTABLISHED : 0;
	for (; request_report(fd, mac, format, traits, n, &report); n++) {
		if (format == CACHE_RECORD_FORMAT)
			reply_tables_restore_record(&s->replies, &report);
		else
			reply_tables_restore_report(&s->replies, &report);
	}
	return n;
}

static bool request_usage(int fd, const uint8_t mac[6], struct earlier_usage *wanted, uint32_t port)
{
	struct cache_request q = { .format = CACHE_USAGE_FORMAT, .index = port };
	struct usage_report report = { .filters_id = wanted->filters_id };
	memcpy(&q.report, &report, sizeof report);
	if (!exchange_request(fd, mac, &q))
		return false;
	memcpy(&report, &q.report, sizeof report);
	wanted->counts[port] = report.counts;
	return true;
}

// The first request ends the filter's flow cache. Another CPU may be in the middle of a packet then, so that port is
// asked for again.
void unread_reports_fetch_usage(struct filter_set *s, uint32_t port_index, const uint8_t mac[6])
{
	struct earlier_usage *wanted = &s->earlier_usage;
	if (wanted->n_ports == 0)
		return;
	SCOPED_FD const int fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0);
	bool has_answer = fd >= 0 && listen_for_answers(fd, port_index) && request_usage(fd, mac, wanted, 0);
	for (uint32_t port = wanted->n_ports; has_answer && port > 0; port--)
		has_answer = request_usage(fd, mac, wanted, port - 1);
}

uint32_t unread_reports_count_remapped_direct(uint32_t port_index)
{
	SCOPED_FD const int fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0);
	struct cache_report report;
	uint32_t n = 0;
	if (fd < 0 || !listen_for_answers(fd, port_index))
		return 0;
	for (uint64_t i = 0; request_report(fd, (const uint8_t[6]){}, CACHE_RECORD_FORMAT, 0, i, &report); i++)
		n += (report.traits & CACHE_DIRECT) != 0 && report.remap != 0;
	return n;
}
