#include "hostagent/io/attach_guard.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/io/os/log.h"
#include "common/model/conditions/conditions.h"
#include "common/model/objects/machine.h"
#include "common/model/value_text.h"

#define COMMAND_MS 8000

static struct mono_time from_ms(uint64_t ms)
{
	return mono_from_us(ms * 1000);
}

// ---- At the managers ----

static void forget_undone(struct attach_guard *g)
{
	for (uint32_t i = 0; i < g->n_undone; i++)
		node_trouble_end(g->troubles, TROUBLE_ATTACHMENT_UNDONE, g->undone[i].dip.interface);
	g->n_undone = 0;
	g->is_told = false;
}

static void on_reply(struct message *reply, const struct error *err, void *user)
{
	struct attach_guard *g = user;
	g->is_asking = false;
	g->is_told = reply != nullptr;
	if (reply != nullptr)
		return;
	log_warn("attachment-not-undone", "text=\"%s\"", err->text);
	if (err->code != ERR_UNAVAILABLE && err->code != ERR_TIMEOUT)
		forget_undone(g);
}

// Returns true if `info` has the host and the interface of `dip`. The MAC is not compared, because it may have been
// learnt meanwhile.
static bool is_attached_so(const struct dip_info *info, const struct dip_info *dip)
{
	return info != nullptr && strcmp(info->host, dip->host) == 0 && strcmp(info->interface, dip->interface) == 0;
}

// Returns true if somebody has attached the DIP elsewhere meanwhile. That attachment must not be undone.
static bool is_overtaken(const struct store *store, const struct suspect *s)
{
	const struct dip_info *info = store_lookup_dip(store, &s->dip.dip);
	return info != nullptr && !is_attached_so(info, &s->dip) && !is_attached_so(info, &s->before);
}

static bool is_shown(const struct attach_guard *g, const struct store *store)
{
	for (uint32_t i = 0; i < g->n_undone; i++)
		if (is_attached_so(store_lookup_dip(store, &g->undone[i].dip.dip), &g->undone[i].dip))
			return true;
	return false;
}

static void ask_managers(struct attach_guard *g, const struct store *store)
{
	if (g->is_told && !is_shown(g, store))
		forget_undone(g);
	if (g->n_undone == 0 || g->is_asking || g->is_told)
		return;
	SCOPED(change_list_fini) struct change_list changes = {};
	for (uint32_t i = 0; i < g->n_undone; i++) {
		struct change undo = cut_off_undo(&g->undone[i]);
		if (undo.is_delete && g->undone[i].dip.declared != 0) // a VM that was started keeps its address
			undo = change_of_step(&g->undone[i].dip, g->host, MOVE_STOP);
		if (!is_overtaken(store, &g->undone[i]) && change_list_append(&changes, &undo) != 0)
			return;
	}
	const struct message request = { .type = MESSAGE_COMMAND_REQUEST, .changes = changes };
	if (changes.n == 0)
		forget_undone(g);
	else
		g->is_asking = manager_link_request(g->link, &request, COMMAND_MS, on_reply, g) == 0;
}

// ---- Here ----

static enum cut_off_verdict step_cut_off(struct attach_guard *g, uint64_t now_ms, uint32_t *ret_n)
{
	const enum cut_off_verdict v =
		cut_off_step(&g->state, from_ms(manager_link_heard_ms(g->link)), from_ms(now_ms), ret_n);
	if (v == CUT_OFF_PROVEN) {
		memcpy(g->undone, g->state.suspects, sizeof g->undone);
		g->n_undone = *ret_n;
	}
	for (uint32_t i = 0; v == CUT_OFF_CLEARED && i < *ret_n; i++)
		node_trouble_end(g->troubles, TROUBLE_ATTACHMENT_UNDONE, g->state.suspects[i].dip.interface);
	return v;
}

void attach_guard_on_update(struct attach_guard *g, const struct store *store, const struct change_list *changes,
                            uint64_t now_ms)
{
	uint32_t n;
	(void)step_cut_off(g, now_ms, &n); // a manager was heard, so undone attachments stay undone
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct change *c = &changes->items[i];
		if (c->key.kind != OBJECT_DIP || c->is_delete || strcmp(c->dip.host, g->host) != 0)
			continue;
		if (dip_info_is_machine(&c->dip) || dip_info_is_shared(&c->dip)) // it takes no interface from the host
			continue;
		const struct dip_info *before = store_lookup_dip(store, &c->key.addr);
		const bool was_here = before != nullptr && strcmp(before->host, g->host) == 0;
		if (!was_here && c->dip.move.number != 0) // to take that back would detach a VM that runs
			continue;
		const bool is_new = !was_here || strcmp(before->interface, c->dip.interface) != 0;
		if (is_new && data_plane_may_carry_host(g->dp, c->dip.interface))
			cut_off_on_attach(&g->state, &c->dip, was_here ? before : nullptr, from_ms(now_ms));
	}
}

static void report_undone(struct attach_guard *g, const struct dip_info *dip, bool is_undone)
{
	if (is_undone)
		node_trouble_begin(g->troubles, TROUBLE_ATTACHMENT_UNDONE, dip->interface,
		                   "no manager answered for %d s after %s was attached to it, so the attachment is undone",
		                   CUT_OFF_MS / 1000, IP_ADDR_TEXT(&dip->dip));
	else
		node_trouble_end(g->troubles, TROUBLE_ATTACHMENT_UNDONE, dip->interface);
}

uint32_t attach_guard_tend(struct attach_guard *g, const struct store *store, uint64_t now_ms,
                           struct change ret_changes[CUT_OFF_MAX])
{
	uint32_t n;
	const enum cut_off_verdict v = step_cut_off(g, now_ms, &n);
	ask_managers(g, store);
	if (v != CUT_OFF_TAKE_BACK && v != CUT_OFF_PUT_BACK && v != CUT_OFF_TRY_AGAIN)
		return 0;
	for (uint32_t i = 0; i < n; i++) {
		const struct suspect *s = &g->state.suspects[i];
		ret_changes[i] = v == CUT_OFF_TAKE_BACK ? cut_off_undo(s) : cut_off_redo(s);
		report_undone(g, &s->dip, v != CUT_OFF_PUT_BACK);
	}
	return n;
}
