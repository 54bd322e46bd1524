#include "common/dpdk/packet_tunnel.h"

#include <errno.h>
#include <linux/bpf.h>
#include <stdcountof.h>
#include <stddef.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/io/os/scoped.h"
#include "common/packet/headers.h"

enum {
	MARK = 0x416e6174, // our socket's frames carry it until they reach this program
	PASS = -1, // TC_ACT_UNSPEC: on to the next filter
	DROP = 2, // TC_ACT_SHOT
	IP6_IN_NETWORK_ORDER = (ETHER_IP6 & 0xff) << 8 | ETHER_IP6 >> 8,
	STACK_HEADER = -40, // the outer header, from the frame pointer on
	STACK_PROTOCOL4 = STACK_HEADER + 9,
	STACK_PROTOCOL6 = STACK_HEADER + 6,
	ENCAP4 = BPF_F_ADJ_ROOM_FIXED_GSO | BPF_F_ADJ_ROOM_ENCAP_L3_IPV4,
	ENCAP6 = BPF_F_ADJ_ROOM_FIXED_GSO | BPF_F_ADJ_ROOM_ENCAP_L3_IPV6,
};

#define INSN(c, d, s, o, i)                                                                   \
	{                                                                                         \
		.code = (c), .dst_reg = (d), .src_reg = (s), .off = (int16_t)(o), .imm = (int32_t)(i) \
	}
#define SET(r, value) INSN(BPF_ALU64 | BPF_MOV | BPF_K, r, 0, 0, value)
#define COPY(r, from) INSN(BPF_ALU64 | BPF_MOV | BPF_X, r, from, 0, 0)
#define ADD(r, value) INSN(BPF_ALU64 | BPF_ADD | BPF_K, r, 0, 0, value)
#define NEGATE(r) INSN(BPF_ALU64 | BPF_NEG, r, 0, 0, 0)
#define LOAD32(r, from, offset) INSN(BPF_LDX | BPF_MEM | BPF_W, r, from, offset, 0)
#define LOAD8(r, from, offset) INSN(BPF_LDX | BPF_MEM | BPF_B, r, from, offset, 0)
#define STORE32(to, offset, r) INSN(BPF_STX | BPF_MEM | BPF_W, to, r, offset, 0)
#define CALL(function) INSN(BPF_JMP | BPF_CALL, 0, 0, 0, function)
#define IF_EQUAL(r, value, n) INSN(BPF_JMP | BPF_JEQ | BPF_K, r, 0, n, value)
#define IF_OTHER(r, value, n) INSN(BPF_JMP | BPF_JNE | BPF_K, r, 0, n, value)
#define RETURN INSN(BPF_JMP | BPF_EXIT, 0, 0, 0, 0)
#define RETURN_IF_OTHER(r, value) IF_EQUAL(r, value, 1), RETURN
#define RETURN_IF_EQUAL(r, value) IF_OTHER(r, value, 1), RETURN
#define DROP_UNLESS_ZERO IF_EQUAL(BPF_REG_0, 0, 2), SET(BPF_REG_0, DROP), RETURN

// r6: the frame; r7: bytes of the outer header; r8: the flags for adding it again; r9: the outer header's protocol.
static const struct bpf_insn program[] = {
	COPY(BPF_REG_6, BPF_REG_1),
	SET(BPF_REG_0, PASS),
	LOAD32(BPF_REG_1, BPF_REG_6, offsetof(struct __sk_buff, mark)),
	RETURN_IF_OTHER(BPF_REG_1, MARK),
	SET(BPF_REG_1, 0),
	STORE32(BPF_REG_6, offsetof(struct __sk_buff, mark), BPF_REG_1),
	LOAD32(BPF_REG_1, BPF_REG_6, offsetof(struct __sk_buff, gso_size)),
	RETURN_IF_EQUAL(BPF_REG_1, 0),
	// Load as many bytes as the longer outer header has. A large frame always has more.
	COPY(BPF_REG_1, BPF_REG_6),
	SET(BPF_REG_2, ETH_BYTES),
	COPY(BPF_REG_3, BPF_REG_10),
	ADD(BPF_REG_3, STACK_HEADER),
	SET(BPF_REG_4, IP6_BYTES),
	CALL(BPF_FUNC_skb_load_bytes),
	DROP_UNLESS_ZERO,
	SET(BPF_REG_0, PASS),
	LOAD32(BPF_REG_1, BPF_REG_6, offsetof(struct __sk_buff, protocol)),
	IF_EQUAL(BPF_REG_1, IP6_IN_NETWORK_ORDER, 6),
	SET(BPF_REG_7, IP4_BYTES),
	SET(BPF_REG_8, ENCAP4),
	LOAD8(BPF_REG_9, BPF_REG_10, STACK_PROTOCOL4),
	RETURN_IF_OTHER(BPF_REG_9, IP_PROTO_IPIP),
	INSN(BPF_JMP | BPF_JA, 0, 0, 5, 0),
	SET(BPF_REG_7, IP6_BYTES),
	SET(BPF_REG_8, ENCAP6),
	LOAD8(BPF_REG_9, BPF_REG_10, STACK_PROTOCOL6),
	RETURN_IF_OTHER(BPF_REG_9, IP_PROTO_IP6),
	// Remove the outer header.
	COPY(BPF_REG_1, BPF_REG_6),
	COPY(BPF_REG_2, BPF_REG_7),
	NEGATE(BPF_REG_2),
	SET(BPF_REG_3, BPF_ADJ_ROOM_MAC),
	SET(BPF_REG_4, BPF_F_ADJ_ROOM_FIXED_GSO),
	CALL(BPF_FUNC_skb_adjust_room),
	DROP_UNLESS_ZERO,
	// Add it again, as an encapsulation that the kernel knows.
	COPY(BPF_REG_1, BPF_REG_6),
	COPY(BPF_REG_2, BPF_REG_7),
	SET(BPF_REG_3, BPF_ADJ_ROOM_MAC),
	COPY(BPF_REG_4, BPF_REG_8),
	CALL(BPF_FUNC_skb_adjust_room),
	DROP_UNLESS_ZERO,
	COPY(BPF_REG_1, BPF_REG_6),
	SET(BPF_REG_2, ETH_BYTES),
	COPY(BPF_REG_3, BPF_REG_10),
	ADD(BPF_REG_3, STACK_HEADER),
	COPY(BPF_REG_4, BPF_REG_7),
	SET(BPF_REG_5, 0),
	CALL(BPF_FUNC_skb_store_bytes),
	DROP_UNLESS_ZERO,
	SET(BPF_REG_0, PASS),
	RETURN,
};

static int load_program(void)
{
	union bpf_attr attr;
	memset(&attr, 0, sizeof attr); // the bytes that the kernel does not know must be 0, including padding
	attr.prog_type = BPF_PROG_TYPE_SCHED_CLS;
	attr.insn_cnt = countof(program);
	attr.insns = (uintptr_t)program;
	attr.license = (uintptr_t) "Apache-2.0";
	memcpy(attr.prog_name, "ananta_tunnel", sizeof "ananta_tunnel");
	return (int)syscall(__NR_bpf, BPF_PROG_LOAD, &attr, sizeof attr);
}

int packet_tunnel_add(struct netlink *nl, uint32_t link_index, int fd, struct error *err)
{
	const uint32_t mark = MARK;
	SCOPED_FD const int program_fd = load_program(); // the tc filter takes a reference of its own
	if (program_fd < 0)
		return error_set(err, ERR_IO, "the kernel rejects the BPF program for tunnels: %s", strerror(errno));
	TRY(netlink_put_egress_program(nl, link_index, program_fd, err));
	if (setsockopt(fd, SOL_SOCKET, SO_MARK, &mark, sizeof mark) == 0)
		return 0;
	const int code = error_set(err, ERR_IO, "cannot set the socket's mark: %s", strerror(errno));
	packet_tunnel_remove(nl, link_index);
	return code;
}

void packet_tunnel_remove(struct netlink *nl, uint32_t link_index)
{
	struct error err;
	(void)!netlink_put_egress_program(nl, link_index, -1, &err);
}
