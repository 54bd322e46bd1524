#include "common/dpdk/vhost_port.h"

#include <errno.h>
#include <pthread.h>
#include <rte_vhost.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/stat.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/dpdk/frame_checksum.h"
#include "common/dpdk/large_frames.h"
#include "common/dpdk/vhost/setup.h"
#include "common/io/os/clock.h"
#include "common/io/os/file_access.h"
#include "common/io/os/log.h"
#include "common/model/stored_causes.h"
#include "common/packet/offload/large_watch.h"
#include "common/packet/offload/moderation.h"

#define BURST 32
#define NO_DEVICE (-1)
#define IDLE_ASKS 100 // empty polls before a kick is ordered, which costs the guest an exit to its hypervisor
#define MTU_DEFAULT 1500 // for a guest whose NIC was given no MTU (host_mtu)
#define CONNECT_MS 500 // the least time from an attempt, or the end of a connection, to the next attempt
#define FAILED_MIN 2 // so many failed connections in a row are reported
#define VIRTIO_GUEST_TSO4 7
#define VIRTIO_GUEST_TSO6 8
#define VIRTIO_GUEST_UFO 10
#define VIRTIO_HOST_UFO 14

// The guest reads ring 2i, and writes ring 2i + 1.
#define TO_GUEST(pair) ((uint16_t)(2 * (pair)))
#define FROM_GUEST(pair) ((uint16_t)(2 * (pair) + 1))

struct vhost_port {
	struct frame_port base;
	char path[VHOST_PATH_BYTES];
	struct dpdk_rcu *rcu;
	int events_fd; // borrowed
	struct vhost_port *next; // in `ports`
	int bell_fd; // a timer that wakes the worker after a change or a pause; like the kicks, it is never read
	atomic_bool is_closing;
	bool is_registered; // librte_vhost knows the path
	bool is_unanswered; // nobody listened at the last attempt
	bool was_cutting; // at the last look
	_Atomic uint64_t connect_at_ms;
	// Written by librte_vhost's calls:
	atomic_int vid; // of the device that the worker may use, or NO_DEVICE
	atomic_bool is_connected;
	atomic_uint n_failed; // connections in a row that ended before the guest's driver ran
	atomic_uint n_to_guest; // rings that are on
	atomic_uint n_from_guest;
	atomic_uint mtu;
	atomic_bool takes_large4; // the guest accepts large frames of IPv4
	atomic_bool takes_large6;
	atomic_bool may_kick; // the guest may send kicks: a ring is new, or the worker has ordered them
	bool is_on[2 * VHOST_PAIRS_MAX];
	int kick_fds[VHOST_PAIRS_MAX]; // the kick descriptors that `fd` watches; -1: none
	struct vhost_setup setup;
	// The worker owns these:
	struct large_watch large;
	atomic_bool is_cutting; // as `large` says, for the control thread
	struct moderation moderation;
	bool is_pausing; // until the bell rings
	uint16_t n_idle; // times in a row that nothing was there
	uint16_t first_pair; // to be asked first
	uint16_t n_early;
	struct rte_mbuf *early[BURST]; // frames that came when the port was about to sleep
};

// librte_vhost names a port only by its path or its device number, so these find the port for each.
static pthread_mutex_t ports_lock = PTHREAD_MUTEX_INITIALIZER;
static struct vhost_port *ports;
static uint32_t n_ports;
static struct vhost_port *_Atomic port_of_vid[RTE_MAX_VHOST_DEVICE];

// librte_vhost serves a new connection before adding it to its list, and removes it from that list when it ends. This
// lock makes the end of a connection wait until the connection is in the list.
static pthread_mutex_t connect_lock = PTHREAD_RECURSIVE_MUTEX_INITIALIZER_NP;

static void put_off_connecting(struct vhost_port *p)
{
	atomic_store(&p->connect_at_ms, clock_ms(CLOCK_MONOTONIC) + CONNECT_MS);
}

static struct vhost_port *find_port(const char *path)
{
	struct vhost_port *p = ports;
	while (p != nullptr && strcmp(p->path, path) != 0)
		p = p->next;
	return p;
}

static void signal_eventfd(int fd)
{
	const uint64_t one = 1;
	(void)!write(fd, &one, sizeof one);
}

// Replaces the time that was set before. A timer of 0 ns would never ring.
static void ring_bell(const struct vhost_port *p, uint32_t after_us)
{
	(void)timerfd_settime(p->bell_fd, 0, &(struct itimerspec){ .it_value.tv_nsec = after_us * 1000L + 1 }, nullptr);
}

static void update_moderation(struct vhost_port *p, enum moderation_way way, struct rte_mbuf *const *frames, uint16_t n)
{
	for (uint16_t i = 0; i < n; i++) {
		const struct rte_mbuf *m = frames[i];
		if (frame_is_large(m))
			moderation_on_large(&p->moderation, way, m->pkt_len, clock_us(CLOCK_MONOTONIC));
		else if (moderation_is_watching(&p->moderation))
			moderation_on_ordinary(&p->moderation, way, rte_pktmbuf_mtod(m, uint8_t *), m->data_len);
	}
	if (p->is_pausing && !moderation_has_stream(&p->moderation)) { // the answer to a request must not wait
		p->is_pausing = false;
		ring_bell(p, 0);
	}
}

// ---- Callbacks of librte_vhost: for a new connection on the control thread, and otherwise on its own thread

static enum rte_vhost_msg_result on_message(int vid, void *message)
{
	struct vhost_port *p = atomic_load(&port_of_vid[vid]);
	return p == nullptr || vhost_setup_on_message(&p->setup, message) ? RTE_VHOST_MSG_RESULT_NOT_HANDLED
	                                                                  : RTE_VHOST_MSG_RESULT_ERR;
}

static enum rte_vhost_msg_result on_handled(int vid, void *message)
{
	struct vhost_port *p = atomic_load(&port_of_vid[vid]);
	(void)message;
	if (p != nullptr)
		vhost_setup_on_handled(&p->setup);
	return RTE_VHOST_MSG_RESULT_NOT_HANDLED;
}

static int on_connection(int vid)
{
	static const struct rte_vhost_user_extern_ops ops = { .pre_msg_handle = on_message, .post_msg_handle = on_handled };
	char path[PATH_MAX];
	if (rte_vhost_get_ifname(vid, path, sizeof path) != 0 ||
	    rte_vhost_extern_callback_register(vid, &ops, nullptr) != 0)
		return -1;
	pthread_mutex_lock(&ports_lock);
	struct vhost_port *p = find_port(path);
	pthread_mutex_unlock(&ports_lock);
	if (p == nullptr)
		return -1;
	atomic_store(&port_of_vid[vid], p);
	atomic_store(&p->is_connected, true);
	return 0;
}

// Counts every connection that ends before the guest's driver runs as a failure, since QEMU does not say why it hangs
// up.
static void on_connection_end(int vid)
{
	pthread_mutex_lock(&connect_lock);
	struct vhost_port *p = atomic_exchange(&port_of_vid[vid], nullptr);
	pthread_mutex_unlock(&connect_lock);
	if (p == nullptr)
		return;
	put_off_connecting(p);
	vhost_setup_on_end(&p->setup);
	memset(p->is_on, 0, sizeof p->is_on);
	atomic_store(&p->n_to_guest, 0);
	atomic_store(&p->n_from_guest, 0);
	atomic_fetch_add(&p->n_failed, 1);
	atomic_store(&p->is_connected, false);
	signal_eventfd(p->events_fd);
}

static void watch_kicks(struct vhost_port *p, int vid, uint16_t pair)
{
	struct rte_vhost_vring vring;
	struct epoll_event event = { .events = EPOLLIN | EPOLLET };
	if (rte_vhost_get_vhost_vring(vid, FROM_GUEST(pair), &vring) == 0 && vring.kickfd >= 0 &&
	    epoll_ctl(p->base.fd, EPOLL_CTL_ADD, vring.kickfd, &event) == 0)
		p->kick_fds[pair] = vring.kickfd;
}

// Stops watching a kick descriptor. This must happen while librte_vhost still has the descriptor: QEMU has it, too, so
// closing it would not remove it from the epoll set.
static void unwatch_kicks(struct vhost_port *p, uint16_t pair)
{
	if (p->kick_fds[pair] >= 0)
		(void)epoll_ctl(p->base.fd, EPOLL_CTL_DEL, p->kick_fds[pair], nullptr);
	p->kick_fds[pair] = -1;
}

// This callback must not wait for the worker, which may be waiting for a lock that the caller holds.
static int on_ring(int vid, uint16_t i, int is_on)
{
	struct vhost_port *p = atomic_load(&port_of_vid[vid]);
	if (p == nullptr || i >= 2 * VHOST_PAIRS_MAX || p->is_on[i] == (is_on != 0))
		return 0;
	const bool is_from_guest = (i & 1) != 0;
	p->is_on[i] = is_on != 0;
	if (is_on)
		vhost_setup_on_ring(&p->setup, vid, i);
	atomic_fetch_add(is_from_guest ? &p->n_from_guest : &p->n_to_guest, is_on != 0 ? 1u : -1u);
	if (is_from_guest) {
		unwatch_kicks(p, i / 2);
		if (is_on)
			watch_kicks(p, vid, i / 2);
		atomic_store(&p->may_kick, true);
	}
	ring_bell(p, 0);
	return 0;
}

// Lets the worker use the device. After a refusal, librte_vhost asks again after each message. During post-copy the
// worker must not touch the VM's memory: it would wait for a page that arrives on the uplink, which the worker itself
// serves.
static int on_device(int vid)
{
	struct vhost_port *p = atomic_load(&port_of_vid[vid]);
	uint64_t features = 0;
	uint16_t mtu = 0;
	if (p == nullptr || atomic_load(&p->is_closing) || p->setup.is_refused || atomic_load(&p->setup.is_postcopy))
		return -1;
	(void)rte_vhost_get_negotiated_features(vid, &features);
	if (rte_vhost_get_mtu(vid, &mtu) != 0 || mtu == 0)
		mtu = MTU_DEFAULT;
	atomic_store(&p->mtu, mtu);
	atomic_store(&p->takes_large4, (features >> VIRTIO_GUEST_TSO4 & 1) != 0);
	atomic_store(&p->takes_large6, (features >> VIRTIO_GUEST_TSO6 & 1) != 0);
	atomic_store(&p->n_failed, 0);
	atomic_store(&p->setup.refusal, nullptr);
	atomic_store(&p->vid, vid);
	atomic_store(&p->may_kick, true);
	ring_bell(p, 0);
	signal_eventfd(p->events_fd);
	return 0;
}

// The device's memory is unmapped when this returns, so it waits until the worker has left the device. It does not wait
// while the port is being closed: the closing thread holds locks that another thread may need, and the worker may be
// waiting for that thread. Nobody else has the port by then.
static void on_device_end(int vid)
{
	struct vhost_port *p = atomic_load(&port_of_vid[vid]);
	if (p == nullptr)
		return;
	atomic_store(&p->vid, NO_DEVICE);
	signal_eventfd(p->events_fd);
	for (uint16_t pair = 0; pair < VHOST_PAIRS_MAX; pair++)
		unwatch_kicks(p, pair);
	if (!atomic_load(&p->is_closing))
		dpdk_rcu_synchronize(p->rcu);
}

// ---- From the VM

static uint16_t accept_burst(struct vhost_port *p, struct rte_mbuf **frames, uint16_t n)
{
	uint16_t n_kept = 0;
	for (uint16_t i = 0; i < n; i++) {
		if (frame_accept_from_virtio(frames[i])) {
			frames[n_kept++] = frames[i];
			continue;
		}
		rte_pktmbuf_free(frames[i]);
		counter_add(&p->base.counters.rx_refused, 1);
	}
	for (uint16_t i = 0; p->large.has_sample && i < n_kept; i++)
		large_watch_on_received(&p->large, rte_pktmbuf_mtod(frames[i], const uint8_t *), frames[i]->data_len);
	update_moderation(p, MODERATION_FROM_VM, frames, n_kept);
	return n_kept;
}

// Receives from all rings in turn, and begins with another ring each time.
static uint16_t dequeue_frames(struct vhost_port *p, int vid, struct rte_mbuf **frames, uint16_t n)
{
	const uint16_t n_pairs = (uint16_t)atomic_load_explicit(&p->n_from_guest, memory_order_relaxed);
	uint16_t n_all = 0;
	for (uint16_t i = 0; i < n_pairs && n_all < n; i++) {
		if (++p->first_pair >= n_pairs)
			p->first_pair = 0;
		const uint16_t n_got = rte_vhost_dequeue_burst(vid, FROM_GUEST(p->first_pair), p->base.pool, frames + n_all,
		                                               (uint16_t)(n - n_all));
		n_all += accept_burst(p, frames + n_all, n_got);
	}
	return n_all;
}

static void order_kicks(const struct vhost_port *p, int vid, bool is_on)
{
	const uint16_t n_pairs = (uint16_t)atomic_load_explicit(&p->n_from_guest, memory_order_relaxed);
	for (uint16_t i = 0; i < n_pairs; i++)
		(void)rte_vhost_enable_guest_notification(vid, FROM_GUEST(i), is_on);
}

static uint16_t vhost_receive(struct frame_port *port, struct rte_mbuf **frames, uint16_t n)
{
	struct vhost_port *p = (struct vhost_port *)port;
	const int vid = atomic_load_explicit(&p->vid, memory_order_acquire);
	uint16_t n_early = p->n_early < n ? p->n_early : n;
	if (__builtin_expect(n_early > 0, 0)) {
		memcpy(frames, p->early, n_early * sizeof *frames);
		p->n_early -= n_early;
		memmove(p->early, p->early + n_early, p->n_early * sizeof *frames);
		return n_early;
	}
	if (vid == NO_DEVICE)
		return 0;
	if (atomic_load_explicit(&p->may_kick, memory_order_relaxed) && atomic_exchange(&p->may_kick, false))
		order_kicks(p, vid, false);
	p->is_pausing = false;
	n = dequeue_frames(p, vid, frames, n);
	p->n_idle = n > 0 ? 0 : p->n_idle + 1;
	return n;
}

// With EVENT_IDX a kick covers one frame, so it is ordered anew for each sleep. One more poll then finds the frames
// that came before the order.
static bool vhost_sleep(struct frame_port *port)
{
	struct vhost_port *p = (struct vhost_port *)port;
	const int vid = atomic_load_explicit(&p->vid, memory_order_acquire);
	if (p->n_early > 0)
		return false;
	if (vid == NO_DEVICE)
		return true;
	const uint32_t pause_us = moderation_take_pause(&p->moderation);
	if (pause_us > 0) {
		p->is_pausing = true;
		counter_add(&port->counters.pauses, 1);
		ring_bell(p, pause_us);
		return true;
	}
	if (p->n_idle < IDLE_ASKS && !moderation_has_stream(&p->moderation))
		return false;
	p->n_idle = 0;
	order_kicks(p, vid, true);
	atomic_store_explicit(&p->may_kick, true, memory_order_relaxed);
	atomic_thread_fence(memory_order_seq_cst);
	p->n_early = dequeue_frames(p, vid, p->early, BURST);
	return p->n_early == 0;
}

// ---- To the VM

// A large frame on its way into the VM's memory. librte_vhost would write the sum of the pseudo-header without the
// length, as NICs want it. Linux wants the sum with the length, so a VM that forwards the frame would send wrong
// checksums. librte_vhost leaves the field alone if the headers do not lie in one buffer. So the Ethernet header gets a
// buffer of its own, which borrows its bytes from the frame.
struct split {
	struct rte_mbuf head;
	struct rte_mbuf *frame;
};

static bool split_begin(struct split *s, struct rte_mbuf *m)
{
	struct parsed ip;
	if (frame_read_headers(m, &ip) != DROP_NONE || ip.protocol != IP_PROTO_TCP)
		return false;
	const struct tcp_header *tcp = rte_pktmbuf_mtod_offset(m, const struct tcp_header *, ip.l4_off);
	frame_write_pseudo_sum(m, &ip);

	s->frame = m;
	s->head.buf_addr = m->buf_addr;
	s->head.data_off = m->data_off;
	s->head.data_len = ETH_BYTES;
	s->head.pkt_len = m->pkt_len;
	s->head.nb_segs = (uint16_t)(m->nb_segs + 1);
	s->head.next = m;
	s->head.ol_flags =
		RTE_MBUF_F_TX_TCP_SEG | RTE_MBUF_F_TX_TCP_CKSUM | (ip.is_ip6 ? RTE_MBUF_F_TX_IPV6 : RTE_MBUF_F_TX_IPV4);
	s->head.tx_offload = 0;
	s->head.l2_len = ETH_BYTES;
	s->head.l3_len = (uint64_t)(ip.l4_off - ETH_BYTES) & 0x1ff;
	s->head.l4_len = (tcp->data_offset >> 4) * 4u;
	s->head.tso_segsz = m->tso_segsz;
	m->data_off += ETH_BYTES;
	m->data_len -= ETH_BYTES;
	return true;
}

static void split_end(const struct split *s)
{
	s->frame->data_off -= ETH_BYTES;
	s->frame->data_len += ETH_BYTES;
}

// Chooses the queue pair for a frame. All frames of a flow take one ring, and so stay in order.
static uint16_t pair_of(const struct vhost_port *p, const struct rte_mbuf *m)
{
	const uint32_t n_pairs = atomic_load_explicit(&p->n_to_guest, memory_order_relaxed);
	if (__builtin_expect(n_pairs <= 1 || m->data_len < ETH_BYTES + IP6_BYTES, 1))
		return 0;
	const uint8_t *l3 = rte_pktmbuf_mtod_offset(m, const uint8_t *, ETH_BYTES);
	const struct ip4_header *ip4 = (const struct ip4_header *)l3;
	const struct ip6_header *ip6 = (const struct ip6_header *)l3;
	const bool is_ip6 = ip4->version_ihl >> 4 == 6;
	const uint8_t protocol = is_ip6 ? ip6->next_header : ip4->protocol;
	// An IPv6 fragment needs no check, since its next header is neither TCP nor UDP.
	const bool is_fragment = !is_ip6 && (ip4->fragment & be16_from(IP4_MORE_FRAGMENTS | IP4_OFFSET_MASK)) != 0;
	uint64_t key =
		is_ip6 ? load64(ip6->src) ^ load64(ip6->src + 8) ^ load64(ip6->dst) ^ load64(ip6->dst + 8) : load64(&ip4->src);
	if (!is_fragment && (protocol == IP_PROTO_TCP || protocol == IP_PROTO_UDP))
		key ^= (uint64_t)load32(l3 + (is_ip6 ? IP6_BYTES : (ip4->version_ihl & 15) * 4u)) << 16;
	return (uint16_t)(hash_mix64(key) % n_pairs);
}

static bool takes_whole(const struct vhost_port *p, const struct rte_mbuf *m)
{
	const bool is_ip6 = *rte_pktmbuf_mtod_offset(m, const uint8_t *, ETH_BYTES) >> 4 == 6;
	return atomic_load_explicit(is_ip6 ? &p->takes_large6 : &p->takes_large4, memory_order_relaxed);
}

// Frames for one ring, as librte_vhost is to see them.
struct run {
	uint16_t pair;
	uint16_t n;
	uint16_t n_splits;
	uint64_t now_ms; // read at the first large frame
	struct rte_mbuf *frames[BURST];
	struct split splits[BURST];
};

// Collects a run of frames. The run ends before a frame for another ring, and before a frame that must be cut.
static void run_begin(struct run *r, const struct vhost_port *p, struct rte_mbuf *const *frames, uint16_t n)
{
	r->n = r->n_splits = 0;
	r->now_ms = 0;
	r->pair = pair_of(p, frames[0]);
	for (; r->n < n && r->n < BURST; r->n++) {
		struct rte_mbuf *m = frames[r->n];
		if (r->n > 0 && pair_of(p, m) != r->pair)
			return;
		r->frames[r->n] = m;
		if (!frame_is_large(m)) {
			m->ol_flags &= RTE_MBUF_F_INDIRECT | RTE_MBUF_F_EXTERNAL;
			continue;
		}
		struct split *s = &r->splits[r->n_splits];
		if (r->n_splits == 0)
			r->now_ms = clock_ms(CLOCK_MONOTONIC_COARSE);
		else if (large_watch_is_cutting(&p->large)) // a trial is one frame
			return;
		if (!takes_whole(p, m) || !large_watch_allows(&p->large, r->now_ms) || !split_begin(s, m))
			return;
		r->frames[r->n] = &s->head;
		r->n_splits++;
	}
}

static uint16_t run_send(struct run *r, int vid)
{
	const uint16_t n = rte_vhost_enqueue_burst(vid, TO_GUEST(r->pair), r->frames, r->n);
	for (uint16_t i = 0; i < r->n_splits; i++)
		split_end(&r->splits[i]);
	return n;
}

static void watch_sent(struct vhost_port *p, struct rte_mbuf *const *frames, uint16_t n, uint64_t now_ms)
{
	for (uint16_t i = 0; i < n; i++) {
		const uint8_t *frame = rte_pktmbuf_mtod(frames[i], const uint8_t *);
		large_watch_on_sent(&p->large, frame, frames[i]->data_len);
		if (frame_is_large(frames[i]))
			large_watch_on_whole(&p->large, frame, frames[i]->data_len, now_ms);
	}
	atomic_store_explicit(&p->is_cutting, large_watch_is_cutting(&p->large), memory_order_relaxed);
}

// Cuts a large frame for a guest that takes none, and sends the packets. Returns false if the guest has no room even
// for the first packet. Later packets that find no room are lost, as on any wire.
static bool send_cut(struct vhost_port *p, int vid, struct rte_mbuf *m)
{
	struct large_cut cut;
	struct rte_mbuf *packets[BURST];
	const uint16_t ring_idx = TO_GUEST(pair_of(p, m));
	uint32_t n_all = 0;
	uint16_t n;
	uint16_t n_sent = 0;
	if (!large_cut_begin(&cut, m, p->base.pool)) {
		counter_add(&p->base.counters.tx_refused, 1);
		rte_pktmbuf_free(m);
		return true;
	}
	large_watch_on_sent(&p->large, rte_pktmbuf_mtod(m, const uint8_t *), m->data_len);
	do {
		n = large_cut_next(&cut, p->base.pool, packets, BURST);
		n_sent = n > 0 ? rte_vhost_enqueue_burst(vid, ring_idx, packets, n) : 0;
		rte_pktmbuf_free_bulk(packets, n);
		n_all += n_sent;
	} while (n > 0 && n_sent == n);
	if (n_all > 0)
		rte_pktmbuf_free(m);
	return n_all > 0;
}

static uint16_t vhost_send(struct frame_port *port, struct rte_mbuf **frames, uint16_t n)
{
	struct vhost_port *p = (struct vhost_port *)port;
	const int vid = atomic_load_explicit(&p->vid, memory_order_acquire);
	struct run run;
	uint16_t n_taken = 0;
	update_moderation(p, MODERATION_TO_VM, frames, n);
	while (vid != NO_DEVICE && n_taken < n) {
		run_begin(&run, p, frames + n_taken, (uint16_t)(n - n_taken));
		if (run.n == 0) {
			if (!send_cut(p, vid, frames[n_taken]))
				break;
			n_taken++;
			continue;
		}
		const uint16_t n_sent = run_send(&run, vid); // copied
		if (run.n_splits > 0 || p->large.has_sample)
			watch_sent(p, frames + n_taken, n_sent, run.now_ms);
		rte_pktmbuf_free_bulk(frames + n_taken, n_sent);
		n_taken += n_sent;
		if (n_sent == 0) // otherwise try again, since the guest is making room
			break;
	}
	return n_taken;
}

// ---- The control thread

// Waits until librte_vhost has done with the connection.
static void unregister_path(struct vhost_port *p)
{
	if (p->is_registered)
		(void)rte_vhost_driver_unregister(p->path);
	p->is_registered = false;
}

// Makes one attempt to connect to QEMU. librte_vhost could reconnect by itself. But when a VM ends while its port is
// being closed, as after every migration, the library may keep trying with memory that it has freed. So each
// registration is for one attempt. UFO is disabled, since nothing here segments UDP.
static void try_to_connect(struct vhost_port *p)
{
	static const struct rte_vhost_device_ops device_ops = {
		.new_device = on_device,
		.destroy_device = on_device_end,
		.vring_state_changed = on_ring,
		.new_connection = on_connection,
		.destroy_connection = on_connection_end,
	};
	const uint64_t flags = RTE_VHOST_USER_CLIENT | RTE_VHOST_USER_NO_RECONNECT | RTE_VHOST_USER_NET_COMPLIANT_OL_FLAGS;
	const uint64_t udp = 1ull << VIRTIO_GUEST_UFO | 1ull << VIRTIO_HOST_UFO;
	struct stat file;
	if (atomic_load(&p->is_connected) || clock_ms(CLOCK_MONOTONIC) < atomic_load(&p->connect_at_ms) ||
	    stat(p->path, &file) != 0 || !S_ISSOCK(file.st_mode))
		return;
	put_off_connecting(p);
	unregister_path(p);
	const uint64_t postcopy = vhost_setup_can_postcopy() ? RTE_VHOST_USER_POSTCOPY_SUPPORT : 0;
	const char *shortage = vhost_setup_find_shortage();
	if (shortage != nullptr || rte_vhost_driver_register(p->path, flags | postcopy) != 0) {
		atomic_store(&p->setup.refusal,
		             shortage != nullptr ? shortage : "the agent is out of memory or file descriptors");
		p->is_unanswered = false;
		return;
	}
	p->is_registered = true;
	(void)rte_vhost_driver_disable_features(p->path, udp); // these fail only for a path that it does not know
	(void)rte_vhost_driver_callback_register(p->path, &device_ops);
	pthread_mutex_lock(&connect_lock);
	p->is_unanswered = rte_vhost_driver_start(p->path) != 0;
	pthread_mutex_unlock(&connect_lock);
}

// Looks for the reason why librte_vhost could not connect, which the library does not say. Returns NULL if the socket
// is not the cause.
static const char *find_socket_trouble(const struct vhost_port *p)
{
	struct stat file;
	if (stat(p->path, &file) != 0)
		return errno == ENOENT ? PORT_NO_SOCKET : "the agent may not access the socket";
	if (!S_ISSOCK(file.st_mode))
		return "that path is not a socket";
	if (!file_is_accessible(p->path, W_OK))
		return "the agent has no permission to write to the socket";
	return p->is_unanswered ? PORT_NO_LISTENER : nullptr;
}

static const char *find_trouble(struct vhost_port *p)
{
	if (atomic_load(&p->vid) != NO_DEVICE)
		return nullptr;
	const bool is_connected = atomic_load(&p->is_connected);
	const char *of_socket = is_connected ? nullptr : find_socket_trouble(p);
	if (of_socket != nullptr) { // the next QEMU starts with a clean record
		atomic_store(&p->setup.refusal, nullptr);
		atomic_store(&p->n_failed, 0);
		return of_socket;
	}
	if (atomic_load(&p->setup.is_postcopy))
		return "the VM's memory still arrives by post-copy";
	const char *refusal = atomic_load(&p->setup.refusal);
	if (refusal != nullptr)
		return refusal;
	if (atomic_load(&p->n_failed) >= FAILED_MIN)
		return "QEMU hangs up before the NIC works: is the VM's memory shared (share=on), in up to 8 regions?";
	return is_connected ? "the guest has not started its NIC, or the VM's memory is not shared" : PORT_NO_LISTENER;
}

static bool vhost_look(struct frame_port *port)
{
	struct vhost_port *p = (struct vhost_port *)port;
	try_to_connect(p);
	port->has_carrier = atomic_load(&p->vid) != NO_DEVICE;
	port->mtu = (uint16_t)atomic_load(&p->mtu);
	port->n_queues = (uint16_t)atomic_load(&p->n_from_guest);
	port->wants_large = atomic_load(&p->takes_large4) || atomic_load(&p->takes_large6);
	port->trouble = find_trouble(p);
	const bool is_cutting = atomic_load(&p->is_cutting);
	if (is_cutting != p->was_cutting)
		log_info("vm-large-frames", "interface=%s state=%s", p->path, is_cutting ? "cut" : "whole");
	p->was_cutting = is_cutting;
	return true;
}

static void forget_port(struct vhost_port *p)
{
	pthread_mutex_lock(&ports_lock);
	for (struct vhost_port **at = &ports; *at != nullptr; at = &(*at)->next) {
		if (*at != p)
			continue;
		*at = p->next;
		n_ports--;
		break;
	}
	pthread_mutex_unlock(&ports_lock);
}

static void destroy_port(struct vhost_port *p)
{
	if (p->base.fd >= 0)
		close(p->base.fd);
	if (p->bell_fd >= 0)
		close(p->bell_fd);
	memory_free(p);
}

SCOPED_PTR_DEFINE(struct vhost_port *, destroy_port)

static void vhost_close(struct frame_port *port)
{
	struct vhost_port *p = (struct vhost_port *)port;
	atomic_store(&p->is_closing, true);
	unregister_path(p);
	// Nobody reports the end of a connection that existed until now.
	for (uint32_t vid = 0; vid < RTE_MAX_VHOST_DEVICE; vid++) {
		struct vhost_port *expected = p;
		(void)atomic_compare_exchange_strong(&port_of_vid[vid], &expected, nullptr);
	}
	rte_pktmbuf_free_bulk(p->early, p->n_early);
	ring_memory_release(&p->setup.memory);
	forget_port(p);
	destroy_port(p);
}

static int take_path(struct vhost_port *p, struct error *err)
{
	int code = 0;
	pthread_mutex_lock(&ports_lock);
	if (find_port(p->path) != nullptr) {
		code = error_set(err, ERR_CONFLICT, "another port has the socket %s", p->path);
	} else if (n_ports == VHOST_PORTS_MAX) {
		code = error_set(err, ERR_LIMIT, "%d vhost-user ports are already open", VHOST_PORTS_MAX);
	} else {
		p->next = ports;
		ports = p;
		n_ports++;
	}
	pthread_mutex_unlock(&ports_lock);
	return code;
}

static int make_descriptors(struct vhost_port *p, struct error *err)
{
	struct epoll_event event = { .events = EPOLLIN | EPOLLET };
	p->base.fd = epoll_create1(EPOLL_CLOEXEC);
	p->bell_fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
	if (p->base.fd < 0 || p->bell_fd < 0 || epoll_ctl(p->base.fd, EPOLL_CTL_ADD, p->bell_fd, &event) != 0)
		return error_set(err, ERR_IO, "the agent cannot watch the port: %s", strerror(errno));
	return 0;
}

int vhost_port_open(const struct vhost_port_config *config, struct frame_port **ret_port, struct error *err)
{
	static const struct frame_port_ops ops = { vhost_receive, vhost_send, vhost_sleep, vhost_look, vhost_close };
	SCOPED_PTR(destroy_port) struct vhost_port *p = memory_array(1, sizeof *p);
	if (p == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory for a vhost-user port");
	p->base = (struct frame_port){ .ops = &ops, .pool = config->pool, .fd = -1, .mtu = MTU_DEFAULT };
	p->base.is_cheap_to_poll = true;
	p->rcu = config->rcu;
	p->events_fd = config->events_fd;
	p->bell_fd = -1;
	vhost_setup_init(&p->setup);
	atomic_init(&p->vid, NO_DEVICE);
	atomic_init(&p->mtu, MTU_DEFAULT);
	for (uint16_t pair = 0; pair < VHOST_PAIRS_MAX; pair++)
		p->kick_fds[pair] = -1;
	if (config->path[0] != '/' || !text_copy(p->path, sizeof p->path, config->path))
		return error_set(err, ERR_INVALID,
		                 "a socket's path must be absolute and have at most %d characters, got \"%.120s\"",
		                 VHOST_PATH_BYTES - 1, config->path);
	TRY(make_descriptors(p, err));
	TRY(take_path(p, err));
	try_to_connect(p);
	*ret_port = &TAKE(p)->base;
	return 0;
}
