#include "hostagent/core/path/conntrack/idle_resets.h"

#include "hostagent/core/path/conntrack/owners.h"
#include "hostagent/core/path/fastpath/fastpath.h"
#include "hostagent/core/path/packet/keys.h"

bool idle_resets_queue(struct agent *a, const struct flow_entry *e, enum idle_word_kind kind, be32 seq)
{
	struct idle_resets *r = &a->idle_resets;
	if (r->n == IDLE_WORDS_MAX)
		return false;
	r->words[(r->first + r->n++) % IDLE_WORDS_MAX] = (struct idle_word){
		.entry_idx = (uint32_t)(e - a->flows.entries), .check = e->check, .seq = seq, .kind = (uint8_t)kind
	};
	return true;
}

static uint16_t open_port_of(const struct agent *a, struct addr_ref dip)
{
	uint16_t port = agent_config_lookup_dip(a->config, dip);
	return port != AGENT_NO_PORT && a->port_is_open[port] ? port : AGENT_NO_PORT;
}

// A VM's call to itself has no remote in whose name it could be asked.
static bool is_asked_as_moved(const struct agent *a, const struct flow_entry *e)
{
	return flow_entry_is_balanced(e) && !self_call_is_flow(a, e) && chain_has_moved(a, e);
}

bool idle_resets_ask(struct agent *a, struct flow_entry *e)
{
	if (a->config == nullptr || flow_entry_state(e) != FLOW_ESTABLISHED || addr_ref_equal(e->vip, e->dip))
		return false;
	const uint16_t port = open_port_of(a, e->dip);
	const bool wants_reset = flow_idles_want_reset(&a->config->idles, e->vip);
	const bool is_machine = port == a->config->machine_port;
	if (port == AGENT_NO_PORT || (!wants_reset && !is_machine && !is_asked_as_moved(a, e)))
		return false;
	(void)fastpath_unpack(a, e);
	if (!idle_resets_queue(a, e, is_machine && !wants_reset ? WORD_QUERY_SOCKET : WORD_QUERY_VM, 0))
		return true;
	e->state = (uint8_t)((e->state & ~FLOW_STATE_MASK) | FLOW_ASKED); // neither is evictable
	flow_entry_see(&a->flows, e);
	return true;
}

void idle_resets_on_answer(struct agent *a, const struct packet *p, const struct flow_entry *e)
{
	// Without room, the remote gets its RST from the VM when it sends again.
	(void)idle_resets_queue(a, e, WORD_RESET_REMOTE, packet_tcp(p)->seq);
	counter_add(&a->counters.idle_resets, 1);
}

const struct flow_entry *idle_resets_next(struct agent *a, struct idle_word *ret_word)
{
	struct idle_resets *r = &a->idle_resets;
	while (r->n > 0 && a->config != nullptr) {
		*ret_word = r->words[r->first];
		r->first = (r->first + 1) % IDLE_WORDS_MAX;
		r->n--;
		const struct flow_entry *e = &a->flows.entries[ret_word->entry_idx];
		const enum flow_state expected = ret_word->kind <= WORD_QUERY_VM ? FLOW_ASKED : FLOW_RESET;
		if (e->check == ret_word->check && (flow_entry_state(e) == expected || flow_entry_is_aborted(e)))
			return e;
	}
	return nullptr;
}
