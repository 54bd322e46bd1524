#include "common/io/node/capture/capture_node.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/io/node/capture/packet_text.h"
#include "common/io/os/log.h"

#define MESSAGE_PACKETS 1024
#define PACKET_OVERHEAD 256 // the bytes of a packet's texts and numbers in a message
#define LAST_WORD_MS 5000 // the time for reporting the remaining packets, once the capture is over

struct capture_node {
	struct capture_node_parts parts;
	uv_timer_t timer;
	struct capture_tap **taps; // of each worker; NULL: no capture is on
	uint64_t *places; // the read position in each tap
	struct captured_packet *packets; // of the next message
	struct capture_request request;
	bool is_over; // the workers note nothing more
	bool may_report;
	uint64_t until_ms; // the capture ends at this time; once it is over, the remaining packets are given up then
	uint64_t n_packets; // reported
	uint64_t n_bytes;
	char ended[CAPTURE_TEXT_BYTES];
};

// ---- beginning and ending ----

static void free_taps(struct capture_node *n)
{
	for (uint32_t i = 0; n->taps != nullptr && i < n->parts.n_workers; i++)
		capture_tap_destroy(n->taps[i]);
	memory_free(n->taps);
	memory_free(n->places);
	memory_free(n->packets);
	n->taps = nullptr;
	n->places = nullptr;
	n->packets = nullptr;
}

static void stop_capture(struct capture_node *n)
{
	if (n->taps == nullptr)
		return;
	uv_timer_stop(&n->timer);
	if (!n->is_over)
		n->parts.set_taps(nullptr, n->parts.user);
	free_taps(n);
}

static void finish_capture(struct capture_node *n, const char *why)
{
	if (n->taps == nullptr || n->is_over)
		return;
	n->parts.set_taps(nullptr, n->parts.user);
	n->is_over = true;
	n->until_ms = uv_now(n->timer.loop) + LAST_WORD_MS;
	text_copy(n->ended, sizeof n->ended, why);
}

static struct capture_filter make_filter(const struct capture_request *r)
{
	struct capture_filter f = { .port = be16_from(r->port), .protocol = r->protocol };
	f.conditions |= ip_addr_is_unspecified(&r->vip) ? 0 : CAPTURE_VIP;
	f.conditions |= ip_addr_is_unspecified(&r->client) ? 0 : CAPTURE_CLIENT;
	f.conditions |= ip_addr_is_unspecified(&r->dip) ? 0 : CAPTURE_DIP;
	f.conditions |= r->port == 0 ? 0 : CAPTURE_PORT;
	f.conditions |= r->protocol == 0 ? 0 : CAPTURE_PROTOCOL;
	memcpy(f.vip, r->vip.bytes, sizeof f.vip);
	memcpy(f.client, r->client.bytes, sizeof f.client);
	memcpy(f.dip, r->dip.bytes, sizeof f.dip);
	return f;
}

static bool make_taps(struct capture_node *n)
{
	const struct capture_filter filter = make_filter(&n->request);
	n->taps = memory_array(n->parts.n_workers, sizeof *n->taps);
	n->places = memory_array(n->parts.n_workers, sizeof *n->places);
	n->packets = memory_array(MESSAGE_PACKETS, sizeof *n->packets);
	bool is_made = n->taps != nullptr && n->places != nullptr && n->packets != nullptr;
	for (uint32_t i = 0; is_made && i < n->parts.n_workers; i++) {
		n->taps[i] = capture_tap_create(&filter, n->request.snaplen);
		is_made = n->taps[i] != nullptr;
	}
	if (!is_made)
		free_taps(n);
	return is_made;
}

// ---- reporting ----

static int send_reply(struct capture_node *n, uint32_t n_packets)
{
	struct message m = { .type = MESSAGE_CAPTURE_REPLY };
	m.capture = (struct capture_reply){ .id = n->request.id, .n_packets = n_packets, .packets = n->packets };
	for (uint32_t i = 0; n->taps != nullptr && i < n->parts.n_workers; i++)
		m.capture.n_lost += atomic_load_explicit(&n->taps[i]->n_lost, memory_order_relaxed);
	text_copy(m.capture.node, sizeof m.capture.node, n->parts.name);
	text_copy(m.capture.ended, sizeof m.capture.ended, n->ended);
	return n->parts.tell(&m, n->parts.user);
}

static bool has_room(const struct capture_node *n)
{
	return n->n_packets < n->request.n_packets && n->n_bytes < CAPTURE_BYTES_MAX;
}

static void put_packet(struct capture_node *n, const struct capture_record *r, struct captured_packet *p)
{
	const char *to_port = n->parts.port_name(r->to_port, n->parts.user);
	p->time_us = r->time_us;
	p->length = r->length;
	p->n_bytes = r->n_bytes;
	p->bytes = (uint8_t *)(uintptr_t)(r + 1); // until it is released
	text_format(p->port, sizeof p->port, "%s", n->parts.port_name(r->from_port, n->parts.user));
	(void)capture_packet_format(n->parts.name, r, to_port, p->comment);
	n->n_packets++;
	n->n_bytes += r->n_bytes;
}

// Collects as many packets from the taps as fit into a message, and returns their number. Sets *ret_is_all if no packet
// was left.
static uint32_t collect_packets(struct capture_node *n, bool *ret_is_all)
{
	uint32_t n_packets = 0;
	size_t n_bytes = 0;
	for (uint32_t i = 0; i < n->parts.n_workers; i++) {
		const struct capture_record *r;
		while (n_packets < MESSAGE_PACKETS && n_bytes < CAPTURE_MESSAGE_BYTES && has_room(n) &&
		       (r = capture_tap_next(n->taps[i], &n->places[i])) != nullptr) {
			put_packet(n, r, &n->packets[n_packets++]);
			n_bytes += r->n_bytes + PACKET_OVERHEAD;
		}
	}
	*ret_is_all = n_packets < MESSAGE_PACKETS && n_bytes < CAPTURE_MESSAGE_BYTES;
	return n_packets;
}

static void release_packets(struct capture_node *n)
{
	for (uint32_t i = 0; i < n->parts.n_workers; i++)
		capture_tap_release(n->taps[i], n->places[i]);
}

static void check_bounds(struct capture_node *n)
{
	if (n->n_packets >= n->request.n_packets)
		finish_capture(n, "packets");
	else if (n->n_bytes >= CAPTURE_BYTES_MAX)
		finish_capture(n, "bytes");
	else if (uv_now(n->timer.loop) >= n->until_ms)
		finish_capture(n, "time");
}

static void on_timer(uv_timer_t *timer)
{
	struct capture_node *n = timer->data;
	bool is_all;
	if (!n->is_over)
		check_bounds(n);
	if (!n->may_report) {
		if (n->is_over && uv_now(timer->loop) >= n->until_ms)
			stop_capture(n); // nobody wants the rest
		return;
	}
	const bool was_over = n->is_over;
	const uint32_t n_packets = collect_packets(n, &is_all);
	if (n_packets == 0 && !was_over)
		return;
	char ended[sizeof n->ended];
	memcpy(ended, n->ended, sizeof ended);
	if (!is_all)
		n->ended[0] = '\0'; // there is more
	n->may_report = false;
	const int code = send_reply(n, n_packets);
	memcpy(n->ended, ended, sizeof ended);
	release_packets(n);
	if (code != 0 || (was_over && is_all))
		stop_capture(n);
}

// ---- the leader's requests ----

static void begin_capture(struct capture_node *n, const struct capture_request *request)
{
	stop_capture(n);
	n->request = *request;
	n->is_over = false;
	n->may_report = true;
	n->n_packets = n->n_bytes = 0;
	memset(n->ended, 0, sizeof n->ended);
	if (!make_taps(n)) {
		text_copy(n->ended, sizeof n->ended, "out of memory");
		(void)send_reply(n, 0);
		return;
	}
	const uint32_t duration_ms = request->duration_ms < CAPTURE_MS_MAX ? request->duration_ms : CAPTURE_MS_MAX;
	n->until_ms = uv_now(n->timer.loop) + duration_ms;
	n->parts.set_taps(n->taps, n->parts.user);
	uv_timer_start(&n->timer, on_timer, CAPTURE_TICK_MS, CAPTURE_TICK_MS);
	n->may_report = false;
	(void)send_reply(n, 0); // it has begun
	log_info("capture-begun", "id=%llu duration_ms=%u", (unsigned long long)request->id, duration_ms);
}

void capture_node_on_request(struct capture_node *n, const struct capture_request *request)
{
	if (request->step == CAPTURE_BEGIN)
		begin_capture(n, request);
	else if (n->taps == nullptr || request->id != n->request.id)
		return;
	else if (request->step == CAPTURE_GO_ON)
		n->may_report = true;
	else
		finish_capture(n, "asked");
}

void capture_node_on_link_down(struct capture_node *n)
{
	stop_capture(n);
}

// ---- life ----

int capture_node_create(uv_loop_t *loop, const struct capture_node_parts *parts, struct capture_node **ret_node)
{
	struct capture_node *n = memory_array(1, sizeof *n);
	if (n == nullptr)
		return ERR_NO_MEMORY;
	n->parts = *parts;
	uv_timer_init(loop, &n->timer);
	n->timer.data = n;
	*ret_node = n;
	return 0;
}

static void on_closed(uv_handle_t *handle)
{
	memory_free(handle->data);
}

void capture_node_destroy(struct capture_node *n)
{
	if (n == nullptr)
		return;
	stop_capture(n);
	uv_close((uv_handle_t *)&n->timer, on_closed);
}
