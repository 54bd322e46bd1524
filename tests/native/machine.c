// Runs the filters of one machine, with the helpers for its maps, clocks and sockets.
#include <netinet/in.h>

#include "common/base/check.h"
#include "tests/native/frame.h"
#include "tests/native/object.h"

enum { JIFFY_NS = 4000000 };

static const struct native_filters *running;
static struct bpf_sock held_socket; // its state is 0 while the filter holds none

int native_run_fd(struct native_filters *f, int program_fd, struct native_frame *frame)
{
	native_object_bind(f);
	running = f;
	native_maps_use_cpu(f->machine->cpu);
	const int verdict = native_frame_run(frame, native_object_program(f, program_fd));
	running = NULL;
	CHECK(held_socket.state == 0);
	native_maps_reclaim();
	return verdict;
}

int native_run(struct native_filters *f, enum filter_id filter, struct native_frame *frame)
{
	return native_run_fd(f, f->filter_fds[filter], frame);
}

// ---- Maps ----

static struct native_map *map_behind(void *definition)
{
	struct native_map *m = *(struct native_map **)definition;
	CHECK(m != NULL); // the verifier refuses a filter that can reach a map which the loader has left out
	return m;
}

void *helper_map_lookup(void *map, const void *key)
{
	return native_map_lookup(map_behind(map), key);
}

long helper_map_update(void *map, const void *key, const void *value, __u64 flags)
{
	return native_map_update(map_behind(map), key, value, flags);
}

long helper_map_delete(void *map, const void *key)
{
	return native_map_delete(map_behind(map), key);
}

native_program_fn helper_find_program(void *map, __u32 index)
{
	const int *fd = helper_map_lookup(map, &index);
	if (fd == NULL || *fd == 0)
		return NULL;
	return native_object_program(running, *fd);
}

// ---- Clocks and CPUs ----

__u64 bpf_ktime_get_ns(void)
{
	return running->machine->now_ns;
}

__u64 bpf_ktime_get_boot_ns(void)
{
	return running->machine->now_ns;
}

__u64 bpf_jiffies64(void)
{
	return running->machine->now_ns / JIFFY_NS;
}

__u32 bpf_get_smp_processor_id(void)
{
	return running->machine->cpu;
}

// ---- Sockets ----

static struct shared_tuple flow_of(const struct bpf_sock_tuple *t, uint32_t size, uint32_t protocol)
{
	if (size == sizeof t->ipv4)
		return (struct shared_tuple){ .local = { { 0, 0, htonl(0xffff), t->ipv4.daddr } },
			                          .remote = { { 0, 0, htonl(0xffff), t->ipv4.saddr } },
			                          .local_port = t->ipv4.dport,
			                          .remote_port = t->ipv4.sport,
			                          .protocol = protocol };
	CHECK(size == sizeof t->ipv6);
	struct shared_tuple flow = { .local_port = t->ipv6.dport, .remote_port = t->ipv6.sport, .protocol = protocol };
	memcpy(&flow.local, t->ipv6.daddr, sizeof flow.local);
	memcpy(&flow.remote, t->ipv6.saddr, sizeof flow.remote);
	return flow;
}

static struct bpf_sock *hold_socket(struct shared_tuple flow, uint64_t netns, uint64_t flags)
{
	const struct native_machine *m = running->machine;
	CHECK(netns == (uint64_t)BPF_F_CURRENT_NETNS && flags == 0 && held_socket.state == 0);
	if (m->find_socket != NULL)
		held_socket.state = m->find_socket(m->user, &flow);
	return held_socket.state != 0 ? &held_socket : NULL;
}

struct bpf_sock *bpf_skc_lookup_tcp(void *skb, struct bpf_sock_tuple *tuple, __u32 size, __u64 netns, __u64 flags)
{
	return hold_socket(flow_of(tuple, size, IPPROTO_TCP), netns, flags);
}

struct bpf_sock *bpf_sk_lookup_udp(void *skb, struct bpf_sock_tuple *tuple, __u32 size, __u64 netns, __u64 flags)
{
	return hold_socket(flow_of(tuple, size, IPPROTO_UDP), netns, flags);
}

long bpf_sk_release(void *socket)
{
	CHECK(socket == &held_socket && held_socket.state != 0);
	held_socket.state = 0;
	return 0;
}
