#include "mux/io/segment/move_reports.h"

#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "common/model/value_text.h"

static void name_mux(const struct store *store, const struct ip_addr *addr, char ret_name[NAME_BYTES])
{
	ip_addr_format(addr, ret_name); // if it has been removed
	for (uint32_t i = 0; i < store->muxes.n; i++) {
		const struct node_info *mux = store_mux(store, i);
		if (ip_addr_equal(&mux->addr, addr) || ip_addr_equal(&mux->addr6, addr))
			memcpy(ret_name, mux->name, NAME_BYTES);
	}
}

static void send_unsent(struct move_reports *r)
{
	struct manager_link *link = *r->troubles->link;
	if (r->n_sent == r->n || !r->has_leader || link == nullptr)
		return;
	struct message m = { .type = MESSAGE_STATUS_REPLY };
	manager_link_describe(link, &m.status);
	m.status.n_troubles = r->troubles->list.n;
	m.status.troubles = (struct trouble *)r->troubles->list.items; // only read
	m.status.announce.n_moves = r->n - r->n_sent;
	m.status.announce.moves = r->items + r->n_sent;
	r->linked_s = 0;
	if (manager_link_send(link, &m) == 0)
		r->n_sent = r->n;
}

void move_reports_collect(struct move_reports *r, struct segment *segment)
{
	struct ip_addr vip;
	struct role_move taken;
	while (segment_take_move(segment, &vip, &taken)) {
		if (r->n == VIP_MOVES_MAX) {
			memmove(r->items, r->items + 1, --r->n * sizeof *r->items);
			r->n_sent -= r->n_sent > 0;
		}
		struct vip_move *move = &r->items[r->n++];
		*move = (struct vip_move){ .vip = vip, .time_ms = clock_ms(CLOCK_REALTIME) };
		name_mux(r->store, &taken.from, move->from);
		name_mux(r->store, &taken.to, move->to);
		text_copy(move->cause, sizeof move->cause, move_cause_text(taken.cause));
		log_info("vip-moved", "vip=%s from=%s to=%s text=\"%s\"", IP_ADDR_TEXT(&vip), move->from, move->to,
		         move->cause);
	}
	send_unsent(r);
}

void move_reports_set_leader(struct move_reports *r, bool has_leader)
{
	r->has_leader = has_leader;
	r->n_sent = 0;
	send_unsent(r);
}

void move_reports_on_second(struct move_reports *r)
{
	if (r->n_sent == r->n && ++r->linked_s >= MOVE_REPORTS_KEEP_S)
		r->n = r->n_sent = 0;
}
