#include "common/dpdk/steering/packet_fanout.h"

#include <errno.h>
#include <linux/filter.h>
#include <linux/if_packet.h>
#include <stdcountof.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "common/packet/headers.h"

#define KEY_FACTOR 0x9e3779b1u
#define LEAF_ROUTES 8
#define FLAG_IGNORE_OUTGOING 0x4000u // PACKET_FANOUT_FLAG_IGNORE_OUTGOING, which Linux 6.1 lacks and ignores

// ---- The group ----

// A group disregards its members' PACKET_IGNORE_OUTGOING. A socket that has a filter keeps it: that of a VLAN passes no sent frame, either.
static int ignore_outgoing(int fd)
{
	struct sock_filter code[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (uint32_t)(SKF_AD_OFF + SKF_AD_PKTTYPE)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, PACKET_OUTGOING, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, 0),
		BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
	};
	const struct sock_fprog program = { .len = countof(code), .filter = code };
	socklen_t n_present = 0;
	if (getsockopt(fd, SOL_SOCKET, SO_GET_FILTER, nullptr, &n_present) != 0)
		return -1;
	return n_present > 0 ? 0 : setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program);
}

int packet_fanout_join(int fd, int first_fd, struct error *err)
{
	uint32_t group = (PACKET_FANOUT_CBPF | PACKET_FANOUT_FLAG_UNIQUEID | FLAG_IGNORE_OUTGOING) << 16;
	socklen_t n = sizeof group;
	if ((fd != first_fd && getsockopt(first_fd, SOL_PACKET, PACKET_FANOUT, &group, &n) != 0) ||
	    setsockopt(fd, SOL_PACKET, PACKET_FANOUT, &group, sizeof group) != 0 || ignore_outgoing(fd) != 0)
		return error_set(err, ERR_IO, "cannot give each worker a packet socket: %s", strerror(errno));
	return 0;
}

// ---- The program ----

void fanout_routes_add(struct fanout_routes *r, const struct ip_addr *addr, uint32_t queue)
{
	uint32_t key = 0;
	for (uint32_t at = ip_addr_is_v4(addr) ? sizeof(struct ip_addr) - 4 : 0; at < sizeof(struct ip_addr); at += 4)
		key = key * KEY_FACTOR + be32_to(load32(addr->bytes + at));
	if (queue != 0 && r->n < FANOUT_ROUTES_MAX)
		r->list[r->n++] = (struct fanout_route){ .key = key, .queue = queue };
}

struct program {
	uint16_t n;
	struct sock_filter code[BPF_MAXINSNS];
};

static uint16_t emit(struct program *p, uint16_t op, uint32_t k)
{
	p->code[p->n] = (struct sock_filter)BPF_STMT(op, k);
	return p->n++;
}

// The next instruction runs only if the comparison holds.
static void emit_if(struct program *p, uint16_t comparison, uint32_t k)
{
	p->code[p->n++] = (struct sock_filter)BPF_JUMP(BPF_JMP | comparison | BPF_K, k, 0, 1);
}

static void land_jump(struct program *p, uint16_t jump)
{
	p->code[jump].k = (uint32_t)(p->n - jump - 1);
}

// Computes the key as fanout_routes_add does. The program sees a frame from its IP header on, and returns 0 if it reads past the end.
static void emit_key(struct program *p)
{
	emit(p, BPF_LD | BPF_W | BPF_ABS, (uint32_t)(SKF_AD_OFF + SKF_AD_PROTOCOL));
	emit_if(p, BPF_JEQ, ETHER_IP4);
	const uint16_t to_ip4 = emit(p, BPF_JMP | BPF_JA, 0);
	emit_if(p, BPF_JEQ, ETHER_IP6);
	emit(p, BPF_JMP | BPF_JA, 1);
	emit(p, BPF_RET | BPF_K, 0);
	emit(p, BPF_LD | BPF_W | BPF_ABS, offsetof(struct ip6_header, dst));
	for (uint32_t at = 4; at < sizeof(struct ip_addr); at += 4) {
		emit(p, BPF_ALU | BPF_MUL | BPF_K, KEY_FACTOR);
		emit(p, BPF_MISC | BPF_TAX, 0);
		emit(p, BPF_LD | BPF_W | BPF_ABS, offsetof(struct ip6_header, dst) + at);
		emit(p, BPF_ALU | BPF_ADD | BPF_X, 0);
	}
	emit(p, BPF_JMP | BPF_JA, 1);
	land_jump(p, to_ip4);
	emit(p, BPF_LD | BPF_W | BPF_ABS, offsetof(struct ip4_header, dst));
}

// A binary search over sorted routes.
static void emit_search(struct program *p, const struct fanout_route *routes, uint32_t n)
{
	if (n > LEAF_ROUTES) {
		emit_if(p, BPF_JGE, routes[n / 2].key);
		const uint16_t to_upper = emit(p, BPF_JMP | BPF_JA, 0);
		emit_search(p, routes, n / 2);
		land_jump(p, to_upper);
		emit_search(p, routes + n / 2, n - n / 2);
		return;
	}
	for (uint32_t i = 0; i < n; i++) {
		emit_if(p, BPF_JEQ, routes[i].key);
		emit(p, BPF_RET | BPF_K, routes[i].queue);
	}
	emit(p, BPF_RET | BPF_K, 0);
}

static int compare_routes(const void *a, const void *b)
{
	const struct fanout_route *x = a;
	const struct fanout_route *y = b;
	return (x->key > y->key) - (x->key < y->key);
}

void fanout_routes_sort(struct fanout_routes *r)
{
	qsort(r->list, r->n, sizeof *r->list, compare_routes);
}

int packet_fanout_steer(int fd, const struct fanout_routes *routes, struct error *err)
{
	struct program p = { .n = 0 };
	emit_key(&p);
	emit_search(&p, routes->list, routes->n);
	const struct sock_fprog program = { .len = p.n, .filter = p.code };
	if (setsockopt(fd, SOL_PACKET, PACKET_FANOUT_DATA, &program, sizeof program) != 0)
		return error_set(err, ERR_IO, "the kernel does not steer %u addresses: %s", routes->n, strerror(errno));
	return 0;
}
