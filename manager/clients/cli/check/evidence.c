#include "manager/clients/cli/check/evidence.h"

#include <string.h>

#include "common/model/stored_causes.h"
#include "common/packet/capture/headers.h"

void evidence_write_datagram(const struct check *c, uint32_t i, uint8_t datagram[EVIDENCE_DATAGRAM_BYTES])
{
	const uint8_t header[12] = { 0, (uint8_t)i, 0, 0, 0, 1 }; // one question (RFC 1035 section 4.1)
	const uint8_t type_and_class[4] = { 0, 1, 0, 1 };
	char name[EVIDENCE_DATAGRAM_BYTES - sizeof header - sizeof type_and_class];
	text_format(name, sizeof name, "\010%08x\007invalid", c->token);
	memcpy(datagram, header, sizeof header);
	memcpy(datagram + sizeof header, name, sizeof name);
	memcpy(datagram + sizeof header + sizeof name, type_and_class, sizeof type_and_class);
}

static void reach(struct check_connection *k, enum check_stage stage)
{
	if (k->reached < stage)
		k->reached = stage;
}

// The drop that came farthest counts.
static void note_drop(struct check_connection *k, enum check_stage stage, const char *reason)
{
	if (stage <= k->drop_stage)
		return;
	k->drop_stage = stage;
	text_format(k->drop, sizeof k->drop, "%.*s", (int)strspn(reason, "abcdefghijklmnopqrstuvwxyz0123456789_"), reason);
}

// ---- captured packets ----

// Linux sends the MSS as the first option.
static bool has_mark(const struct check *c, uint32_t i, const uint8_t *l4, size_t n)
{
	enum { UDP_HEADER = 8, TCP_FLAGS = 13, TCP_OPTIONS = 20 };
	if (c->protocol == IP_PROTO_TCP) {
		const uint8_t option[] = { 2, 4, (uint8_t)(evidence_mss(c, i) >> 8), (uint8_t)evidence_mss(c, i) };
		return n >= TCP_OPTIONS + sizeof option && (l4[TCP_FLAGS] & TCP_SYN) != 0 &&
		       memcmp(l4 + TCP_OPTIONS, option, sizeof option) == 0;
	}
	uint8_t datagram[EVIDENCE_DATAGRAM_BYTES];
	if (n < UDP_HEADER + sizeof datagram || l4[UDP_HEADER + 1] != i)
		return false;
	evidence_write_datagram(c, i, datagram);
	return memcmp(l4 + UDP_HEADER, datagram, sizeof datagram) == 0;
}

static bool is_end(const uint8_t *bytes, be16 port, const struct ip_addr *addr, uint16_t wanted_port)
{
	return wanted_port != 0 && be16_to(port) == wanted_port && memcmp(bytes, addr->bytes, sizeof addr->bytes) == 0;
}

static void add_request(struct check_connection *k, enum check_stage stage, const char *node, enum packet_fate fate,
                        const char *detail)
{
	struct ip_addr dip;
	uint16_t port;
	if (fate == FATE_DELIVERED)
		stage = CHECK_HOST;
	if (stage == CHECK_MUX || k->reached < CHECK_VM)
		text_copy(stage == CHECK_MUX ? k->mux : k->host, NAME_BYTES, node);
	reach(k, fate == FATE_DELIVERED ? CHECK_VM : stage);
	if (fate == FATE_DELIVERED && ip_endpoint_parse(detail, &dip, &port, nullptr) == 0)
		k->dip = dip;
	if (fate == FATE_FORWARDED && k->reached < CHECK_VM && ip_addr_parse(detail, &dip, nullptr) == 0)
		k->dip = dip;
	if (fate == FATE_DROPPED || fate == FATE_ANSWERED)
		note_drop(k, stage, detail[0] != '\0' ? detail : "endpoint_refusing");
}

void evidence_add_packet(struct check *c, const char *node, const struct captured_packet *p)
{
	struct capture_headers h;
	capture_read_headers(p->bytes, (uint32_t)p->n_bytes, &h);
	const struct capture_ends *e = capture_inner(&h);
	char detail[CAPTURE_TEXT_BYTES];
	enum packet_fate fate;
	if (e == nullptr || !e->has_ports || e->protocol != c->protocol ||
	    !cause_read_fate(p->comment, node, &fate, detail, sizeof detail))
		return;
	const bool is_request = is_end(e->dst, e->dst_port, &c->vip, c->port);
	const bool is_at_host = capture_tunnel(&h) != nullptr || (c->config != nullptr && c->config->vm.is_direct);
	for (uint32_t i = 0; i < c->n; i++) {
		struct check_connection *k = &c->connections[i];
		if (is_request && k->seen_port == 0 &&
		    (is_end(e->src, e->src_port, &c->local, k->local_port) ||
		     has_mark(c, i, p->bytes + h.l4_offset, p->n_bytes - h.l4_offset))) {
			memcpy(k->seen_addr.bytes, e->src, sizeof e->src);
			k->seen_port = be16_to(e->src_port);
		}
		if (is_request && is_end(e->src, e->src_port, &k->seen_addr, k->seen_port)) {
			add_request(k, is_at_host ? CHECK_HOST : CHECK_MUX, node, fate, detail);
			if (ip_addr_equal(&k->dip, &c->vip) && capture_tunnel(&h) != nullptr) // it was delivered as it is
				memcpy(k->dip.bytes, capture_tunnel(&h)->dst, sizeof k->dip.bytes);
		} else if (is_end(e->dst, e->dst_port, &k->seen_addr, k->seen_port)) {
			reach(k, CHECK_BACK);
			if (fate == FATE_DROPPED)
				note_drop(k, CHECK_BACK, detail);
		}
	}
}

// ---- explanations ----

// A node explains a packet that is made up, so its answer counts only if it fits what the client saw. Rates say nothing of an earlier packet.
static bool predict(struct check_connection *k, enum check_stage stage, uint8_t verdict, const char *reason)
{
	const bool fits = verdict == EXPLAIN_DROPPED ? k->outcome == CHECK_TIMED_OUT
	                                             : verdict == EXPLAIN_ANSWERED && k->outcome == CHECK_REFUSED;
	if (!fits || reason[0] == '\0' || strncmp(reason, "over_", strlen("over_")) == 0 || k->drop[0] != '\0' ||
	    k->reached > stage)
		return false;
	note_drop(k, stage, reason);
	k->is_predicted = true;
	return true;
}

void evidence_add_explanation(struct check_connection *k, const struct explain_answer *at_mux, const char *host,
                              const struct explain_answer *at_host)
{
	if (predict(k, CHECK_MUX, at_mux->verdict, at_mux->reason) || at_host == nullptr)
		return;
	const char *flow = at_host->flow;
	const bool is_unanswered = strcmp(flow, "syn") == 0 || strcmp(flow, "udp_in") == 0 || strcmp(flow, "udp_lost") == 0;
	const bool is_answered = strcmp(flow, "syn_ack") == 0 || strcmp(flow, "refused") == 0 || strcmp(flow, "udp") == 0;
	// If the connection has failed, a flow in any other state is that of an earlier one from the same port.
	if (is_unanswered || is_answered || (flow[0] != '\0' && k->outcome == CHECK_CONNECTED)) {
		reach(k, is_unanswered ? CHECK_VM : CHECK_BACK);
		if (at_host->verdict == EXPLAIN_DELIVERED)
			(void)predict(k, CHECK_BACK, at_host->back, at_host->back_reason);
	} else if (!predict(k, CHECK_HOST, at_host->verdict, at_host->reason)) {
		return;
	}
	text_copy(k->host, sizeof k->host, host);
	k->dip = ip_addr_is_unspecified(&at_host->dip) ? at_mux->dip : at_host->dip;
}
