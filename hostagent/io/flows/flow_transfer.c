#include "hostagent/io/flows/flow_transfer.h"

#include "common/base/memory.h"
#include "common/io/os/log.h"
#include "common/model/value_text.h"
#include "hostagent/core/config/placement.h"
#include "hostagent/core/path/moves/flow_copy.h"

struct transfer {
	struct flow_copy copy;
	struct move_message portion;
	bool has_flows;
	bool is_last;
	uint32_t n_lost;
};

static void look(struct agent *a, void *arg)
{
	struct transfer *t = arg;
	const uint32_t at = dip_flows_place(&a->dip_flows, t->copy.dip);
	t->has_flows = at == DIP_FLOWS_NO_PLACE || a->dip_flows.n_flows[at] > 0;
}

static void give(struct agent *a, void *arg)
{
	struct transfer *t = arg;
	t->is_last = flow_copy_make_ready(a) && flow_copy_read(a, &t->copy, &t->portion);
	if (t->is_last)
		agent_snat_order(a, &(struct snat_order){ .kind = SNAT_ORDER_VM_GONE, .dip = t->copy.dip });
}

static void take(struct agent *a, void *arg)
{
	struct transfer *t = arg;
	if (!flow_copy_make_ready(a))
		return;
	t->n_lost += flow_copy_take(a, t->copy.dip, &t->portion, false);
	t->portion.n_records = 0;
}

static bool copy_all(struct data_plane *dp, struct transfer *t, uint32_t from, uint32_t to,
                     struct addr_handles *handles)
{
	while (!t->is_last) {
		if (!data_plane_run(dp, from, give, t))
			return false;
		for (uint32_t i = 0; i < t->portion.n_records; i++)
			t->portion.records[i].vip_ref = addr_handles_give(handles, t->portion.records[i].vip.bytes);
		while (t->portion.n_records > 0)
			if (!data_plane_run(dp, to, take, t))
				return false;
	}
	return t->n_lost == 0;
}

static void follow_dip(struct data_plane *dp, const struct agent_config *before, struct addr_ref dip,
                       struct addr_handles *handles)
{
	struct ip_addr addr;
	const uint32_t from = agent_config_shard_of(before, dip);
	const uint32_t to = agent_config_shard_of(data_plane_get_config(dp), dip);
	if (from == to)
		return;
	struct transfer t = { .copy.dip = dip };
	if (data_plane_run(dp, from, look, &t) && !t.has_flows)
		return;
	t.copy.sent = memory_array(data_plane_flow_capacity(dp), sizeof *t.copy.sent);
	const bool is_complete = t.copy.sent != nullptr && copy_all(dp, &t, from, to, handles);
	memory_free(t.copy.sent);
	addr_handles_expand(handles, dip, addr.bytes);
	log_info("dip-changed-worker", "dip=%s from=%u to=%u all_flows=%d", IP_ADDR_TEXT(&addr), from, to, is_complete);
}

void flow_transfer_follow(struct data_plane *dp, const struct agent_config *before, struct addr_handles *handles)
{
	const struct agent_config *now = data_plane_get_config(dp);
	for (uint32_t i = 0; i < now->n_dips; i++)
		follow_dip(dp, before, now->dips[i].ref, handles);
	for (uint32_t i = 0; i < now->n_moves; i++)
		if (!now->moves[i].is_here)
			follow_dip(dp, before, now->moves[i].dip, handles);
}
