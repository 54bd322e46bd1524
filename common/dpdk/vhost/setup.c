#include "common/dpdk/vhost/setup.h"

#include <fcntl.h>
#include <rte_malloc.h>
#include <rte_vhost.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/dpdk/vhost/packed_ring.h"

#define NO_HEAP "DPDK is out of memory for the NIC's rings: raise -m of \"eal\", or add hugepages"
#define NO_FDS "the agent is out of file descriptors: raise LimitNOFILE"

enum { SET_MEM_TABLE = 5, SET_VRING_NUM = 8, POSTCOPY_LISTEN = 29, POSTCOPY_END = 30 };
enum { FEATURE_PACKED = 34, FEATURE_IN_ORDER = 35 };
enum { TABLE_BYTES = 32 << 10 }; // the largest that librte_vhost takes for a ring of 1,024

// The beginning of a vhost-user message.
struct message {
	uint32_t request;
	uint32_t flags;
	uint32_t n_bytes;
	uint32_t ring_idx; // this field and the next belong to SET_VRING_NUM
	uint32_t n_descs;
};

static atomic_uint reserve_used_bytes; // DPDK has one heap for the process

void vhost_setup_init(struct vhost_setup *s)
{
	*s = (struct vhost_setup){ .memory.reserve_used_bytes = &reserve_used_bytes };
}

// Estimates the free descriptors from the number of a new one, since the kernel gives out the lowest free number.
static bool has_spare_fds(void)
{
	struct rlimit limit;
	const int fd = eventfd(0, EFD_CLOEXEC);
	if (fd < 0)
		return false;
	close(fd);
	return getrlimit(RLIMIT_NOFILE, &limit) != 0 || (rlim_t)fd + VHOST_SPARE_FDS < limit.rlim_cur;
}

const char *vhost_setup_find_shortage(void)
{
	if (!has_spare_fds())
		return NO_FDS;
	void *table = rte_malloc(nullptr, TABLE_BYTES, 0);
	if (table == nullptr)
		return NO_HEAP;
	rte_free(table);
	return nullptr;
}

bool vhost_setup_on_message(struct vhost_setup *s, const void *message)
{
	struct message m;
	memcpy(&m, message, sizeof m);
	if (s->is_refused) // and the sender has asked for an answer, so librte_vhost did not hang up
		return m.request != SET_VRING_NUM;
	switch (m.request) {
	case SET_MEM_TABLE: s->failure = "the agent cannot map the VM's memory"; break;
	case SET_VRING_NUM:
		s->failure = has_spare_fds() ? ring_memory_resize(&s->memory, m.ring_idx, m.n_descs) : NO_FDS;
		s->is_refused = s->failure != nullptr;
		if (!s->is_refused)
			s->failure = (m.n_descs & (m.n_descs - 1)) == 0 ? NO_HEAP : "the size of a ring is not a power of two";
		break;
	case POSTCOPY_LISTEN:
	case POSTCOPY_END: atomic_store(&s->is_postcopy, m.request == POSTCOPY_LISTEN); break;
	default: break;
	}
	return !s->is_refused;
}

void vhost_setup_on_handled(struct vhost_setup *s)
{
	// QEMU hands over descriptors for each ring before it gives any a size.
	if (!s->is_refused)
		s->failure = has_spare_fds() ? nullptr : NO_FDS;
}

// Recovers a packed ring's position only at its first start. Later in a connection QEMU knows the position, since QEMU
// asks for it whenever it stops a ring.
void vhost_setup_on_ring(struct vhost_setup *s, int vid, uint16_t ring_idx)
{
	struct rte_vhost_vring ring;
	uint64_t features;
	if (s->has_started[ring_idx])
		return;
	s->has_started[ring_idx] = true;
	if (atomic_load(&s->is_postcopy) || rte_vhost_get_negotiated_features(vid, &features) != 0 ||
	    (features >> FEATURE_PACKED & 1) == 0 || rte_vhost_get_vhost_vring(vid, ring_idx, &ring) != 0 || ring.size == 0)
		return;
	const uint16_t position = packed_ring_recover(ring.desc_packed, ring.size, (features >> FEATURE_IN_ORDER & 1) != 0);
	(void)rte_vhost_set_vring_base(vid, ring_idx, position, position);
}

void vhost_setup_on_end(struct vhost_setup *s)
{
	const char *shortage = s->is_refused ? nullptr : vhost_setup_find_shortage();
	atomic_store(&s->refusal, shortage != nullptr ? shortage : s->failure);
	atomic_store(&s->is_postcopy, false);
	s->failure = nullptr;
	s->is_refused = false;
	memset(s->has_started, 0, sizeof s->has_started);
	ring_memory_release(&s->memory);
}

bool vhost_setup_can_postcopy(void)
{
#ifdef RTE_LIBRTE_VHOST_POSTCOPY
	const int fd = (int)syscall(SYS_userfaultfd, O_CLOEXEC);
	return fd >= 0 && close(fd) == 0;
#else
	return false;
#endif
}
