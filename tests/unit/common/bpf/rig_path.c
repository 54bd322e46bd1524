// The kernel's part between a mux's programs (enum rig_path). Whether a next hop is known depends on the clock and the
// CPU, but the outcome of the whole path does not, so all builds must agree on it.
#include "common/base/check.h"
#include "common/base/hash.h"
#include "tests/unit/common/bpf/rig.h"

static uint64_t hash_frame(const struct native_frame *f)
{
	return hash_bytes(f->data, f->skb.len, 0);
}

static bool is_from_driver(const struct __sk_buff *skb)
{
	return skb->gso_size == 0 && !skb->vlan_present && skb->tc_index == 0;
}

// TC_ACT_UNSPEC: it passes the frame on.
static int run_xdp(struct rig *r, rig_program_fn run)
{
	const uint64_t hash = hash_frame(&r->last);
	const uint64_t n_carried = rig_count_carried(r);
	const int verdict = run(r, r->filter_set.xdp_fd);
	CHECK(rig_count_carried(r) - n_carried == (verdict == XDP_TX));
	if (verdict == XDP_TX) {
		r->n_by_xdp++;
		r->last.target.ifindex = RIG_UPLINK;
		return TC_ACT_REDIRECT;
	}
	CHECK(hash_frame(&r->last) == hash && (verdict == XDP_PASS || verdict == XDP_DROP));
	return verdict == XDP_DROP ? TC_ACT_SHOT : TC_ACT_UNSPEC;
}

static void send_tunnel(struct rig *r, rig_program_fn run)
{
	static const uint8_t no_macs[2 * MAC_BYTES];
	struct native_frame *f = &r->last;
	const struct native_target target = f->target;
	if (r->completed != NULL) {
		const uint32_t n = r->completed->len - ETH_BYTES;
		memcpy(f->data + f->skb.len - n, test_data(r->completed) + ETH_BYTES, n);
	}
	if (memcmp(f->data, no_macs, sizeof no_macs) != 0)
		return;
	memcpy(f->data, &RIG_GATEWAY_MAC, MAC_BYTES);
	f->skb.ingress_ifindex = RIG_UPLINK;
	CHECK(run(r, r->filter_set.filters[FILTER_EGRESS].fd) == TC_ACT_UNSPEC);
	f->target = target;
}

int rig_follow_path(struct rig *r, enum filter_id filter, rig_program_fn run)
{
	const int fd = r->filter_set.filters[filter].fd;
	if (filter != FILTER_INGRESS || r->path == RIG_FILTER_ONLY)
		return run(r, fd);
	const uint32_t n_bytes = r->last.skb.len;
	int verdict = TC_ACT_UNSPEC;
	if (r->path == RIG_XDP && is_from_driver(&r->last.skb))
		verdict = run_xdp(r, run);
	if (verdict != TC_ACT_UNSPEC)
		return verdict;
	verdict = run(r, fd);
	if (r->last.skb.len > n_bytes)
		send_tunnel(r, run);
	return verdict;
}

// For tc, the first buffer ends anywhere in the headers, or behind them.
static int run_native_program(struct rig *r, int program_fd)
{
	r->last.linear_bytes = program_fd == r->filter_set.xdp_fd ? 0 : ETH_BYTES + hash_frame(&r->last) % 160;
	return native_run_fd(r->filters, program_fd, &r->last);
}

int rig_run_natively(struct rig *r, enum filter_id filter)
{
	return rig_follow_path(r, filter, run_native_program);
}
