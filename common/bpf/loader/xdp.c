#include "common/bpf/loader/xdp.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <errno.h>
#include <linux/capability.h>
#include <linux/if_ether.h>
#include <net/if.h>
#include <stdcountof.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/base/list_reader.h"
#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/io/netlink/bond.h"
#include "common/io/netlink/kernel_repair.h"
#include "common/io/os/log.h"
#include "common/io/netlink/netlink_xdp.h"
#include "common/model/conditions/conditions.h"
#include "common/packet/mtu.h"
#include "common/bpf/loader/inspect.h"

#define ARRAY_NAME "xdp_function"
#define MTU_RECORD "%u@%u" // in the alias: a hook's id, and the MTU at which the driver has got that hook

enum { HAS_FRAGS = 1 << 5 }; // BPF_F_XDP_HAS_FRAGS, from Linux 5.18 on

struct hook {
	int fd;
	int array_fd;
	uint32_t id;
	uint32_t flags; // the hook can call only a program with the same flags
};

struct link_facts {
	uint32_t program_id; // 0: the link has none
	bool loses_frames; // the link loses the frames that XDP sends
};

struct xdp {
	struct netlink *nl;
	const struct filter_set *filter_set;
	struct netlink_link link;
	struct hook hook;
	bool is_dedicated;
	bool is_active;
	struct error refusal; // it lasts for this process, since each further attempt could reset the link
	struct error blocker; // why tc carries the packets; code 0: nothing prevents XDP
	struct link_facts restored; // after the last xdp_restore
	struct link_facts sampled;
};

// ---- The hook ----

static void close_hook(struct hook *h)
{
	if (h->fd >= 0)
		close(h->fd);
	if (h->array_fd >= 0)
		close(h->array_fd);
	*h = (struct hook){ .fd = -1, .array_fd = -1 };
}

// Loads a new hook in the place of *h. Returns false and sets errno if the kernel refuses.
static bool load_hook(struct hook *h, uint32_t flags)
{
	close_hook(h);
	h->array_fd = bpf_map_create(BPF_MAP_TYPE_PROG_ARRAY, ARRAY_NAME, sizeof(uint32_t), sizeof(uint32_t), 1, nullptr);
	if (h->array_fd < 0)
		return false;
	// bpf_tail_call(context, &array, 0); return XDP_PASS;
	const struct bpf_insn steps[] = {
		{ .code = BPF_LD | BPF_DW, .dst_reg = BPF_REG_2, .src_reg = BPF_PSEUDO_MAP_FD, .imm = h->array_fd },
		{ 0 },
		{ .code = BPF_ALU64 | BPF_MOV, .dst_reg = BPF_REG_3, .imm = 0 },
		{ .code = BPF_JMP | BPF_CALL, .imm = BPF_FUNC_tail_call },
		{ .code = BPF_ALU64 | BPF_MOV, .dst_reg = BPF_REG_0, .imm = XDP_PASS },
		{ .code = BPF_JMP | BPF_EXIT },
	};
	LIBBPF_OPTS(bpf_prog_load_opts, options, .expected_attach_type = BPF_XDP, .prog_flags = flags);
	h->fd = bpf_prog_load(BPF_PROG_TYPE_XDP, XDP_HOOK_NAME, "Apache-2.0", steps, countof(steps), &options);
	struct bpf_prog_info info;
	uint32_t n_bytes = sizeof info;
	memset(&info, 0, sizeof info);
	if (h->fd < 0 || bpf_obj_get_info_by_fd(h->fd, &info, &n_bytes) != 0)
		return false;
	h->id = info.id;
	h->flags = flags;
	return true;
}

// Returns true if the hook can call a program with these flags. The kernel does not show a program's flags, so this
// tries an idle program.
static bool can_call(const struct hook *h, uint32_t flags)
{
	const uint32_t key = 0;
	SCOPED(close_hook) struct hook idle = { .fd = -1, .array_fd = -1 };
	const bool is_accepted = load_hook(&idle, flags) && bpf_map_update_elem(h->array_fd, &key, &idle.fd, BPF_ANY) == 0;
	(void)bpf_map_delete_elem(h->array_fd, &key);
	return is_accepted;
}

// Opens the hook of an earlier process. Returns false if it is another program, or without CAP_SYS_ADMIN.
static bool open_hook(struct hook *h, uint32_t id)
{
	*h = (struct hook){ .fd = bpf_prog_get_fd_by_id(id), .array_fd = inspect_open_map(id, ARRAY_NAME), .id = id };
	if (h->fd < 0 || h->array_fd < 0)
		return false;
	h->flags = can_call(h, HAS_FRAGS) ? HAS_FRAGS : 0;
	return can_call(h, h->flags);
}

// A mux in a container lacks CAP_SYS_ADMIN, and cannot read the name of its predecessor's hook. So the alias of the
// mux's veth lists the ids. It also lists the hook that is being replaced, in case the process dies at that moment.
static int record_hooks(const struct xdp *x, uint32_t replaced_id, struct error *err)
{
	char alias[NETLINK_ALIAS_BYTES];
	const uint32_t id = x->hook.id;
	text_format(alias, sizeof alias, XDP_HOOK_NAME ",%u,%u," MTU_RECORD, id, replaced_id, id, x->link.mtu);
	return netlink_set_alias(x->nl, if_nametoindex(SHARED_MUX_PORT), alias, err);
}

// Returns true if the attached hook is known to pass frames of the link's MTU. A driver checks that when it gets the
// hook, but virtio lets the MTU grow afterwards, and then drops the large frames.
static bool suits_mtu(const struct xdp *x, uint32_t id)
{
	char alias[NETLINK_ALIAS_BYTES];
	char record[NETLINK_ALIAS_BYTES];
	netlink_get_alias(x->nl, if_nametoindex(SHARED_MUX_PORT), alias);
	text_format(record, sizeof record, MTU_RECORD, id, x->link.mtu);
	for (struct list_reader l = { .rest = alias }; list_next(&l);)
		if (strcmp(l.item, record) == 0)
			return true;
	return x->link.mtu <= MTU_XDP_MAX;
}

static bool is_hook(struct netlink *nl, uint32_t program_id)
{
	char alias[NETLINK_ALIAS_BYTES];
	netlink_get_alias(nl, if_nametoindex(SHARED_MUX_PORT), alias);
	return inspect_is_xdp_hook(program_id, alias);
}

static uint32_t find_program(struct netlink *nl, uint32_t link_index)
{
	struct netlink_link link;
	return netlink_get_link_at(nl, link_index, &link, nullptr) == 0 ? link.xdp.id : 0;
}

int xdp_remove(struct netlink *nl, uint32_t link_index, struct error *err)
{
	const uint32_t id = find_program(nl, link_index);
	if (id == 0 || !is_hook(nl, id))
		return 0;
	return netlink_detach_xdp(nl, link_index, err);
}

// ---- XDP or tc ----

static struct link_facts read_facts(struct netlink *nl, const struct netlink_link *link)
{
	return (struct link_facts){ .program_id = find_program(nl, link->index),
		                        .loses_frames = link->is_veth && !netlink_sends_xdp(link->index) };
}

// A NIC has one offload for the tags of 802.1Q, and another for those of 802.1ad.
static const struct tag_kind {
	uint16_t ether_type;
	const char *offload;
	const char *ethtool_name;
} tag_kinds[] = {
	{ ETH_P_8021Q, "rx-vlan-hw-parse", "rxvlan" },
	{ ETH_P_8021AD, "rx-vlan-stag-hw-parse", "rx-vlan-stag-hw-parse" },
};

// Checks that no NIC strips this kind of VLAN tag. A bond does not pass its own setting on to its members.
static int check_vlan_tags(const char *name, const struct tag_kind *kind, struct error *err)
{
	struct bond bond;
	char nics[128] = "";
	bond_read(name, &bond);
	const bool is_bond = bond.relation == BOND_BELOW;
	for (uint32_t i = 0; i < (is_bond ? bond.n_members : 1); i++) {
		const char *nic = is_bond ? bond.members[i].name : name;
		const size_t n = strlen(nics);
		if (inspect_uses_offload(nic, kind->offload))
			text_format(nics + n, sizeof nics - n, "%s%s", n > 0 ? ", " : "", nic);
	}
	if (nics[0] == '\0')
		return 0;
	return error_set(err, ERR_INVALID, "%s hides the tags of its VLANs from XDP while %s is on at %s", name,
	                 kind->ethtool_name, nics);
}

static int check_link(const struct xdp *x, struct link_facts facts, struct error *err)
{
	const char *name = x->link.name;
	const uint32_t id = facts.program_id;
	if (x->refusal.code != 0)
		return error_copy(err, &x->refusal);
	if (id != 0 && id != x->hook.id && !is_hook(x->nl, id))
		return error_set(err, ERR_CONFLICT, "%s has another XDP program, with the id %u", name, id);
	if (facts.loses_frames)
		return error_set(err, ERR_INVALID, "%s is a veth, which needs GRO at its peer and Linux 6.3", name);
	for (size_t i = 0; i < countof(tag_kinds); i++)
		if (netlink_has_vlans(x->nl, x->link.index, tag_kinds[i].ether_type))
			TRY(check_vlan_tags(name, &tag_kinds[i], err));
	return 0;
}

static int attach_hook(struct xdp *x, uint32_t replaced_id, struct error *err)
{
	int code = record_hooks(x, replaced_id, err);
	if (code == 0)
		code = netlink_attach_xdp(x->link.index, x->hook.fd, replaced_id != 0, err);
	if (code == 0)
		return 0;
	(void)error_prefix(err, "%s (MTU %u) refuses XDP: ", x->link.name, x->link.mtu);
	return error_copy(&x->refusal, err);
}

static void set_active(struct xdp *x, bool is_active)
{
	const uint32_t key = 0;
	if (is_active == x->is_active)
		return;
	if (!is_active) {
		(void)bpf_map_delete_elem(x->hook.array_fd, &key);
	} else if (bpf_map_update_elem(x->hook.array_fd, &key, &x->filter_set->xdp_fd, BPF_ANY) != 0) {
		(void)error_set(&x->blocker, ERR_IO, "the kernel refuses to call the XDP program: %s", strerror(errno));
		return;
	}
	x->is_active = is_active;
	log_info("xdp", "interface=%s used=%d", x->link.name, is_active);
}

// A hook that may not forward stays attached, which spares the link two resets.
void xdp_restore(struct xdp *x, bool may_forward, uint32_t *repaired)
{
	if (x == nullptr)
		return;
	x->restored = read_facts(x->nl, &x->link);
	x->blocker = (struct error){};
	const bool is_possible = check_link(x, x->restored, &x->blocker) == 0;
	const uint32_t present_id = x->restored.program_id;
	if (is_possible && present_id != x->hook.id && attach_hook(x, present_id, &x->blocker) == 0) {
		x->restored.program_id = x->hook.id;
		*repaired |= x->is_active ? REPAIRED_XDP : 0;
	}
	set_active(x, may_forward && x->blocker.code == 0);
}

void xdp_sample(struct xdp *x)
{
	struct netlink *nl;
	if (x == nullptr || netlink_open(&nl, nullptr) != 0)
		return;
	x->sampled = read_facts(nl, &x->link);
	netlink_close(nl);
}

// On a dedicated NIC whose driver refuses XDP, tc is still the fastest choice, so there is nothing to repair.
bool xdp_review(struct xdp *x, struct node_troubles *troubles)
{
	if (x == nullptr)
		return false;
	if (x->blocker.code != 0 && !(x->is_dedicated && x->refusal.code != 0))
		node_trouble_begin(troubles, TROUBLE_NO_XDP, "uplink", "the mux uses tc, since %s", x->blocker.text);
	else
		node_trouble_end(troubles, TROUBLE_NO_XDP, "uplink");
	return x->sampled.program_id != x->restored.program_id || x->sampled.loses_frames != x->restored.loses_frames;
}

bool xdp_is_active(const struct xdp *x)
{
	return x != nullptr && x->is_active;
}

uint64_t xdp_count_packets(const struct xdp *x)
{
	const int n_cpus = x != nullptr ? libbpf_num_possible_cpus() : 0;
	if (n_cpus <= 0)
		return 0;
	const int fd = bpf_object__find_map_fd_by_name(x->filter_set->object, "xdp_packets");
	SCOPED_MEMORY uint64_t *counts = memory_array((size_t)n_cpus, sizeof *counts);
	uint64_t sum = 0;
	if (counts != nullptr && bpf_map_lookup_elem(fd, &(uint32_t){ 0 }, counts) == 0)
		for (int i = 0; i < n_cpus; i++)
			sum += counts[i];
	return sum;
}

// ---- Life ----

// Reuses the attached hook, or else loads a new one. Returns false and sets errno if the kernel refuses.
static bool choose_hook(struct xdp *x)
{
	const uint32_t id = x->link.xdp.id;
	if (suits_mtu(x, id) && open_hook(&x->hook, id))
		return record_hooks(x, 0, nullptr) == 0;
	if (load_hook(&x->hook, HAS_FRAGS))
		return true;
	return load_hook(&x->hook, 0);
}

// Gives up CAP_SYS_ADMIN, which the unit grants only for open_hook. An unconfined root would gain nothing by that.
static void drop_sys_admin(void)
{
	struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
	struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {};
	if (syscall(SYS_capget, &header, sets) != 0 || (sets[0].permitted & CAP_TO_MASK(CAP_SETPCAP)) != 0)
		return;
	sets[0].effective &= ~CAP_TO_MASK(CAP_SYS_ADMIN);
	sets[0].permitted &= ~CAP_TO_MASK(CAP_SYS_ADMIN);
	sets[0].inheritable &= ~CAP_TO_MASK(CAP_SYS_ADMIN);
	if (syscall(SYS_capset, &header, sets) != 0)
		log_warn("capability-kept", "name=CAP_SYS_ADMIN text=\"%s\"", strerror(errno));
}

struct xdp *xdp_create(struct netlink *nl, const struct filter_set *filter_set, const struct netlink_link *link,
                       bool is_dedicated)
{
	struct xdp *x = memory_copy(
		&(struct xdp){ nl, filter_set, *link, .hook = { -1, -1 }, .is_dedicated = is_dedicated }, sizeof *x);
	if (x == nullptr)
		return nullptr;
	if (link->is_bridge)
		(void)error_set(&x->refusal, ERR_INVALID, "%s is a bridge, which has no XDP", link->name);
	else if (!choose_hook(x))
		(void)error_set(&x->refusal, ERR_IO, "the kernel refuses the XDP hook: %s", strerror(errno));
	drop_sys_admin();
	return x;
}

uint32_t xdp_program_flags(const struct xdp *x)
{
	return x != nullptr ? x->hook.flags : 0;
}

void xdp_start(struct xdp *x)
{
	if (x->refusal.code == 0 && x->filter_set->xdp_fd < 0)
		(void)error_set(&x->refusal, ERR_IO, "the kernel refuses the XDP program: %s",
		                strerror(x->filter_set->xdp_refusal));
	xdp_restore(x, false, &(uint32_t){ 0 });
	if (!suits_mtu(x, x->restored.program_id) && xdp_remove(x->nl, x->link.index, &x->refusal) != 0)
		(void)error_prefix(&x->refusal, "%s keeps an old XDP hook, which may drop large frames: ", x->link.name);
	if (x->is_dedicated && x->refusal.code != 0)
		log_info("xdp", "interface=%s used=0 text=\"the mux uses tc, since %s\"", x->link.name, x->refusal.text);
}

void xdp_destroy(struct xdp *x)
{
	if (x == nullptr)
		return;
	const bool is_recorded = if_nametoindex(SHARED_MUX_PORT) != 0; // or the next process could not recognize the hook
	if (!is_recorded && x->hook.id != 0 && find_program(x->nl, x->link.index) == x->hook.id)
		(void)!netlink_detach_xdp(x->nl, x->link.index, nullptr);
	close_hook(&x->hook);
	memory_free(x);
}
