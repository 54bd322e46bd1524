#include "tests/pair/lan.h"

#include <linux/pkt_cls.h>
#include <netpacket/packet.h>
#include <stdlib.h>
#include <sys/eventfd.h>

#include "common/base/check.h"
#include "tests/pair/clients.h"
#include "tests/pair/frames.h"
#include "tests/pair/service.h"

STAILQ_HEAD(frames, lan_frame);

struct kernel {
	lan_filter_fn *filters[2];
	int readers[N_LINKS];
	struct frames rings[N_LINKS];
};

const struct mac router_mac = { { 2, 0, 0, 0, 0, 1 } };
const struct ip_addr router_addrs[2] = { { { [10] = 0xff, 0xff, 192, 0, 2, 1 } },
	                                     { { 0x20, 1, 0x0d, 0xb8, [15] = 1 } } };
bool lan_drops_tunnels;

static struct kernel kernels[N_SERVERS];
static struct frames in_transit = STAILQ_HEAD_INITIALIZER(in_transit);
static struct frames spare = STAILQ_HEAD_INITIALIZER(spare);

static struct kernel *kernel_of(const struct server *s)
{
	return &kernels[s - servers];
}

static struct lan_frame *pop_frame(struct frames *list)
{
	struct lan_frame *f = STAILQ_FIRST(list);
	if (f != NULL)
		STAILQ_REMOVE_HEAD(list, link);
	return f;
}

void lan_free(struct lan_frame *f)
{
	STAILQ_INSERT_HEAD(&spare, f, link);
}

static void on_clone(void *server, const struct native_frame *frame, struct native_target target);

static struct lan_frame *queue_frame(struct server *s, const uint8_t *bytes, uint32_t n, struct native_target hook)
{
	struct lan_frame *f = pop_frame(&spare);
	if (f == NULL)
		f = malloc(sizeof *f);
	CHECK(f != NULL && n <= sizeof f->bytes);
	f->server = s;
	f->native = (struct native_frame){
		.skb.len = n, .data = f->bytes, .capacity = sizeof f->bytes, .target = hook, .on_clone = on_clone, .user = s
	};
	memcpy(f->bytes, bytes, n);
	STAILQ_INSERT_TAIL(&in_transit, f, link);
	return f;
}

static void on_clone(void *server, const struct native_frame *frame, struct native_target target)
{
	queue_frame(server, frame->data, frame->skb.len, target)->native.skb = frame->skb;
}

// ---- The switch ----

static bool is_multicast(const uint8_t *frame)
{
	return (frame[0] & 1) != 0;
}

static bool is_for(const uint8_t *frame, const struct mac *mac)
{
	return is_multicast(frame) || memcmp(frame, mac, MAC_BYTES) == 0;
}

static void switch_frame(const struct lan_frame *f)
{
	const struct native_target ingress = { .ifindex = LINK_UPLINK, .is_ingress = true };
	if (f->server != NULL && !server_is_connected(f->server))
		return;
	if (lan_drops_tunnels && frame_is_tunnel(f->bytes))
		return;
	EACH_SERVER (s)
		if (s != f->server && server_is_connected(s) && is_for(f->bytes, &s->mac))
			queue_frame(s, f->bytes, f->native.skb.len, ingress);
	if (f->server != NULL && is_for(f->bytes, &router_mac))
		clients_on_frame(f->server, f->bytes, f->native.skb.len);
}

// ---- A server's hooks ----

static int run_filter(struct lan_frame *f, enum native_role role, enum filter_id filter)
{
	lan_filter_fn *run = kernel_of(f->server)->filters[role];
	return run != NULL ? run(filter, &f->native) : TC_ACT_UNSPEC;
}

static int run_both(struct lan_frame *f, enum filter_id filter, enum native_role first, enum native_role second)
{
	const int verdict = run_filter(f, first, filter);
	return verdict != TC_ACT_UNSPEC ? verdict : run_filter(f, second, filter);
}

static void route_frame(struct lan_frame *f)
{
	const struct ip_addr dst = frame_dst(f->bytes);
	const struct server *neighbor = server_at(&dst);
	memcpy(f->bytes, neighbor != NULL ? &neighbor->mac : &router_mac, MAC_BYTES);
	memcpy(f->bytes + MAC_BYTES, &f->server->mac, MAC_BYTES);
}

static int run_hook(struct lan_frame *f, struct native_target hook)
{
	f->native.skb.ifindex = hook.ifindex;
	if (hook.is_routed)
		route_frame(f);
	if (hook.is_ingress) {
		f->native.skb.ingress_ifindex = hook.ifindex;
		f->native.skb.pkt_type = is_multicast(f->bytes) ? PACKET_MULTICAST : PACKET_HOST;
	}
	if (hook.ifindex == LINK_UPLINK && hook.is_ingress)
		return run_both(f, FILTER_INGRESS, NATIVE_MUX, NATIVE_AGENT);
	if (hook.ifindex == LINK_UPLINK)
		return run_both(f, FILTER_EGRESS, NATIVE_AGENT, NATIVE_MUX);
	if (hook.ifindex == LINK_SELF)
		return run_filter(f, NATIVE_AGENT, hook.is_ingress ? FILTER_DELIVER : FILTER_REPLY);
	if (hook.is_ingress)
		return run_filter(f, hook.ifindex == LINK_MUX ? NATIVE_MUX : NATIVE_AGENT, FILTER_SEND);
	return TC_ACT_OK;
}

// False: the frame's way has ended.
static bool advance_frame(struct lan_frame *f)
{
	const struct native_target hook = f->native.target;
	const int verdict = f->server != NULL ? run_hook(f, hook) : TC_ACT_OK;
	if (verdict == TC_ACT_SHOT)
		return false;
	if (verdict == TC_ACT_REDIRECT) {
		STAILQ_INSERT_HEAD(&in_transit, f, link);
		return true;
	}
	if (hook.is_ingress) {
		service_on_frame(f->server, f->bytes, f->native.skb.len);
		return false;
	}
	if (hook.ifindex == LINK_UPLINK) {
		switch_frame(f);
		return false;
	}
	struct kernel *k = kernel_of(f->server);
	if (k->readers[hook.ifindex] == 0)
		return false;
	STAILQ_INSERT_TAIL(&k->rings[hook.ifindex], f, link);
	eventfd_write(k->readers[hook.ifindex], 1);
	return true;
}

static void deliver_frames(void)
{
	static bool is_delivering;
	if (is_delivering)
		return;
	is_delivering = true;
	for (struct lan_frame *f; (f = pop_frame(&in_transit)) != NULL;)
		if (!advance_frame(f))
			lan_free(f);
	is_delivering = false;
}

void lan_send(struct server *s, const uint8_t *bytes, uint32_t n)
{
	queue_frame(s, bytes, n, (struct native_target){ .ifindex = LINK_UPLINK });
	deliver_frames();
}

// ---- The programs ----

void lan_send_from_worker(enum link link, const uint8_t *bytes, uint32_t n)
{
	queue_frame(current_process->server, bytes, n, (struct native_target){ .ifindex = link, .is_ingress = true });
	deliver_frames();
}

struct lan_frame *lan_receive(enum link link)
{
	return pop_frame(&kernel_of(current_process->server)->rings[link]);
}

void lan_set_reader(enum link link, int eventfd)
{
	struct kernel *k = kernel_of(current_process->server);
	k->readers[link] = eventfd;
	STAILQ_INIT(&k->rings[link]);
}

void lan_attach_filters(enum native_role role, lan_filter_fn *run)
{
	kernel_of(current_process->server)->filters[role] = run;
}

void lan_reset(const struct server *s)
{
	*kernel_of(s) = (struct kernel){ 0 };
}
