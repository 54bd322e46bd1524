#include "hostagent/core/path/conntrack/idle_resets.h"

#include "hostagent/core/path/fastpath/fastpath.h"

static bool push(struct idle_resets *r, const struct idle_word *word)
{
	if (r->n == IDLE_WORDS_MAX)
		return false;
	r->words[(r->first + r->n++) % IDLE_WORDS_MAX] = *word;
	return true;
}

static struct idle_word word_about(const struct agent *a, const struct flow_entry *e)
{
	return (struct idle_word){ .entry_idx = (uint32_t)(e - a->flows.entries), .check = e->check };
}

static uint16_t open_port_of(const struct agent *a, struct addr_ref dip)
{
	uint16_t port = agent_config_lookup_dip(a->config, dip);
	return port != AGENT_NO_PORT && a->port_is_open[port] ? port : AGENT_NO_PORT;
}

bool idle_resets_ask(struct agent *a, struct flow_entry *e)
{
	if (a->config == NULL || flow_entry_state(e) != FLOW_ESTABLISHED || addr_ref_equal(e->vip, e->dip) ||
	    !flow_idles_want_reset(&a->config->idles, e->vip) || open_port_of(a, e->dip) == AGENT_NO_PORT)
		return false;
	(void)fastpath_unpack(a, e);
	struct idle_word word = word_about(a, e);
	word.is_question = true;
	if (!push(&a->idle_resets, &word))
		return true;
	e->state = (uint8_t)((e->state & ~FLOW_STATE_MASK) | FLOW_ASKED); // neither is evictable
	flow_entry_see(&a->flows, e);
	return true;
}

void idle_resets_on_answer(struct agent *a, const struct packet *p, const struct flow_entry *e)
{
	struct idle_word word = word_about(a, e);
	word.seq = packet_tcp(p)->seq;
	(void)push(&a->idle_resets, &word); // no room: the remote learns it from the VM, when it speaks again
	counter_add(&a->counters.idle_resets, 1);
}

const struct flow_entry *idle_resets_next(struct agent *a, struct idle_word *ret_word)
{
	struct idle_resets *r = &a->idle_resets;
	while (r->n > 0 && a->config != NULL) {
		*ret_word = r->words[r->first];
		r->first = (r->first + 1) % IDLE_WORDS_MAX;
		r->n--;
		const struct flow_entry *e = &a->flows.entries[ret_word->entry_idx];
		if (e->check == ret_word->check && flow_entry_state(e) == (ret_word->is_question ? FLOW_ASKED : FLOW_RESET))
			return e;
	}
	return NULL;
}
