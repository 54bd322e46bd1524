// Commands and lookups. The managers refuse a command as a whole, so a refusal halves the batch, and counts only
// against a VIP that went alone.
#include "common/base/reason.h"
#include "common/model/pools/vip_name.h"
#include "manager/clients/kubernetes/core/sync/plan.h"

#define BATCH_BYTES (256u << 10) // in memory, so that a command stays below 1 MiB. A larger document goes alone
#define UPDATES_IN_A_ROW 2
#define LATE_COMMAND_US 10000000 // after this time, a list looks for the effects of an unanswered command

static struct sync_group *first_of(const struct kube_sync *s, enum sync_stage stage)
{
	struct sync_link *l = s->stages[stage].first;
	return l != nullptr ? SYNC_OWNER(l, struct sync_group, stage) : nullptr;
}

static bool is_update(const struct sync_slot *slot, enum sync_attempt attempt)
{
	return slot->vip != nullptr && (attempt == ATTEMPT_PUT || attempt == ATTEMPT_BACKENDS);
}

// Returns the stage in which the change must wait, or SYNC_STAGES if there is no change.
static enum sync_stage stage_of(const struct sync_group *g, enum kube_family f, const struct sync_change *c)
{
	if (c->vip == nullptr)
		return SYNC_STAGES;
	const bool is_retry = g->slots[f].refusals[c->attempt] != nullptr && !g->is_urgent;
	if (is_update(&g->slots[f], c->attempt)) {
		if (g->is_urgent)
			return STAGE_UPDATE;
		return is_retry ? STAGE_RETRY : STAGE_UPDATE_BULK;
	}
	// Somebody else may have taken the name or the address since the last list. The donor's lookup may fall into the
	// batch before.
	if (!g->is_fresh || (c->donor != nullptr && (c->donor->is_unsure || c->donor->lookup + 1 < g->lookup)))
		return STAGE_LOOKUP;
	if (c->attempt == ATTEMPT_KEEP || c->attempt == ATTEMPT_RETURN)
		return STAGE_KEEP;
	return is_retry ? STAGE_RETRY : STAGE_PLACE;
}

bool sync_requests_stage(struct kube_sync *s, struct sync_group *g, const struct sync_plan *plan)
{
	enum sync_stage first = SYNC_STAGES;
	for (enum kube_family f = 0; f < KUBE_FAMILIES; f++) {
		const enum sync_stage stage = stage_of(g, f, &plan->changes[f]);
		if (stage == STAGE_LOOKUP)
			sync_group_need_lookup(s, plan->changes[f].donor);
		first = stage < first ? stage : first;
	}
	if (first != SYNC_STAGES)
		sync_queue_append(&s->stages[first], &g->stage);
	return first != SYNC_STAGES;
}

// ---- full pools ----

static uint32_t pool_index_of(const struct kube_sync *s, const struct vip_config *vip)
{
	const struct kube_group all = sync_pools(s);
	return kube_pool_index(&all, vip->pool);
}

static void note_full_pool(struct kube_sync *s, struct sync_slot *slot, const struct vip_config *vip,
                           const struct error *err)
{
	if (slot->vip != nullptr || !vip_is_unplaced(vip) || err->code != ERR_LIMIT || strcmp(err->field, "pool") != 0)
		return;
	kube_pool_set_add(&slot->full, pool_index_of(s, vip));
	kube_pool_set_add(&s->full[kube_family_of(&vip->vip)], pool_index_of(s, vip));
}

// Lets a group learn from the refusals of earlier groups, so that many Services spill over in batches. Returns true if
// the plan is now out of date.
static bool learn_full_pools(const struct kube_sync *s, struct sync_group *g, const struct sync_plan *plan)
{
	for (enum kube_family f = 0; f < KUBE_FAMILIES; f++) {
		const struct vip_config *vip = plan->changes[f].vip;
		if (g->slots[f].vip != nullptr || vip == nullptr || !vip_is_unplaced(vip))
			continue;
		const uint32_t i = pool_index_of(s, vip);
		if (kube_pool_set_has(&s->full[f], i) && !kube_pool_set_has(&g->slots[f].full, i)) {
			kube_pool_set_add(&g->slots[f].full, i);
			return true;
		}
	}
	return false;
}

static bool has_spilled(const struct kube_sync *s, const struct sync_slot *slot, const struct vip_config *vip)
{
	static const struct kube_pool_set none;
	return memcmp(&slot->full, &none, sizeof none) != 0 && !kube_pool_set_has(&slot->full, pool_index_of(s, vip));
}

// ---- sending ----

static void fill_lookup(struct kube_sync *s)
{
	struct kube_sync_request *r = &s->sent.request;
	r->names = s->sent.names;
	s->n_lookups++;
	for (struct sync_group *g; r->n_names < SYNC_BATCH_VIPS && (g = first_of(s, STAGE_LOOKUP)) != nullptr;) {
		r->names[r->n_names++] = vip_name_id(s->config.mapping->tenant, g->name);
		g->is_unsure = false;
		sync_queue_append(&s->stages[STAGE_SENT], &g->stage);
	}
}

// Appends a change to the command. A `vip` of NULL deletes the VIP at `addr`.
static void append_change(struct kube_sync *s, const struct ip_addr *addr, const struct vip_config *vip)
{
	struct change c = { .key = object_key_of_addr(OBJECT_VIP, addr), .is_delete = vip == nullptr };
	c.vip = vip != nullptr ? vip_config_clone(vip) : nullptr;
	sync_has_memory(s, (vip == nullptr || c.vip != nullptr) && change_list_append(&s->sent.request.changes, &c) == 0);
}

static size_t size_of(const struct vip_config *vip)
{
	size_t n = sizeof *vip + vip->n_labels * sizeof *vip->labels + vip->n_snat_dips * sizeof *vip->snat_dips;
	for (const struct endpoint *e = vip->endpoints; e < vip->endpoints + vip->n_endpoints; e++)
		n += sizeof *e + e->n_dips * sizeof *e->dips + e->n_access * sizeof *e->access;
	return n;
}

// Takes ownership of the document.
static void add_item(struct kube_sync *s, struct sync_group *g, enum sync_attempt attempt, struct vip_config *vip)
{
	s->sent.items[s->sent.n_items++] = (struct sync_item){ g, attempt, vip };
	sync_queue_append(&s->stages[STAGE_SENT], &g->stage);
}

// The slot's own VIP is deleted already, so each partner finds its new address free.
static void add_partners(struct kube_sync *s, const struct sync_slot *slot, const struct vip_config *moved)
{
	const struct sync_slot *partners[SYNC_BATCH_VIPS];
	const uint32_t n = sync_swap_find(s, slot, moved, partners);
	for (uint32_t i = 0; i < n; i++) {
		struct vip_config *vip = vip_config_clone(partners[i]->blocked_move);
		if (!sync_has_memory(s, vip != nullptr))
			return;
		vip->vip = (i == 0 ? slot : partners[i - 1])->vip->vip;
		append_change(s, &partners[i]->vip->vip, nullptr);
		append_change(s, &vip->vip, vip);
		add_item(s, sync_holder(s, &partners[i]->vip->vip), ATTEMPT_SWAP, vip);
	}
}

// Adds the change if it fits. Returns whether more may follow.
static bool add_change(struct kube_sync *s, struct sync_group *g, struct sync_change *c)
{
	struct sync_sent *sent = &s->sent;
	const struct sync_slot *slot = &g->slots[kube_family_of(&c->vip->vip)];
	const bool goes_alone = c->donor != nullptr || c->attempt == ATTEMPT_SWAP || slot->refusals[c->attempt] != nullptr;
	sent->n_bytes += size_of(c->vip);
	if (sent->n_items > 0 && (goes_alone || sent->n_bytes > BATCH_BYTES))
		return false;
	if (slot->vip != nullptr && !is_update(slot, c->attempt))
		append_change(s, &slot->vip->vip, nullptr);
	add_item(s, g, c->attempt, c->vip);
	if (c->attempt == ATTEMPT_SWAP)
		add_partners(s, slot, c->blocked_move);
	if (c->attempt != ATTEMPT_DELETE)
		append_change(s, &c->vip->vip, c->vip);
	sent->request.takes_over = c->donor != nullptr;
	c->vip = nullptr;
	return !goes_alone && sent->n_items < s->batch_limits[sent->stage];
}

static void fill_command(struct kube_sync *s, enum sync_stage stage)
{
	bool has_room = true;
	struct sync_plan plan;
	for (struct sync_group *g; has_room && (g = first_of(s, stage)) != nullptr && sync_plan_init(&plan, s, g);) {
		if (!sync_requests_stage(s, g, &plan))
			sync_queue_append(&s->stages[STAGE_DIRTY], &g->stage);
		const bool stays = g->stage.queue == &s->stages[stage];
		const bool is_outdated = stays && learn_full_pools(s, g, &plan);
		for (enum kube_family f = 0; stays && !is_outdated && has_room && f < KUBE_FAMILIES; f++)
			if (stage_of(g, f, &plan.changes[f]) == stage)
				has_room = add_change(s, g, &plan.changes[f]);
		sync_plan_fini(&plan);
	}
	bool has_unplaced = false;
	for (uint32_t i = 0; i < s->sent.n_items; i++)
		has_unplaced |= vip_is_unplaced(s->sent.items[i].vip);
	if (has_unplaced)
		sync_list_reserved(s, &s->sent.request);
}

// Returns the next stage with work, or STAGE_SENT. Pods that never stop changing must not starve the later stages.
static enum sync_stage choose_stage(const struct kube_sync *s)
{
	enum sync_stage stage = STAGE_LOOKUP;
	while (stage < STAGE_SENT && s->stages[stage].n == 0)
		stage++;
	return s->stages[STAGE_UPDATE].n > 0 && (s->n_updates < UPDATES_IN_A_ROW || stage == STAGE_SENT) ? STAGE_UPDATE
	                                                                                                 : stage;
}

const struct kube_sync_request *kube_sync_next_request(struct kube_sync *s)
{
	if (!sync_may_act(s) || s->stages[STAGE_SENT].n > 0 || mono_is_before(s->now, s->requests_due))
		return nullptr;
	while (!s->is_broken && s->stages[STAGE_SENT].n == 0) {
		s->sent.stage = choose_stage(s);
		if (s->sent.stage == STAGE_SENT) {
			memset(s->full, 0, sizeof s->full);
			return nullptr;
		}
		if (s->sent.stage == STAGE_LOOKUP)
			fill_lookup(s);
		else
			fill_command(s, s->sent.stage);
	}
	s->n_updates = s->sent.stage == STAGE_UPDATE ? s->n_updates + 1 : 0;
	return s->is_broken ? nullptr : &s->sent.request;
}

// ---- answers ----

static struct vip_config *take_found(const struct kube_sync *s, struct change_list *found, const char *name,
                                     enum kube_family f)
{
	for (uint32_t i = 0; i < found->n; i++) {
		struct change *c = &found->items[i];
		struct vip_config *vip = c->key.kind == OBJECT_VIP && !c->is_delete ? c->vip : nullptr;
		if (vip != nullptr && kube_family_of(&vip->vip) == f && strcmp(vip->name, name) == 0 &&
		    strcmp(vip->tenant, s->config.mapping->tenant) == 0) {
			c->vip = nullptr;
			return vip;
		}
	}
	return nullptr;
}

static void on_found(struct kube_sync *s, struct change_list *found)
{
	for (struct sync_link *l = s->stages[STAGE_SENT].first; l != nullptr; l = l->next) {
		struct sync_group *g = SYNC_OWNER(l, struct sync_group, stage);
		for (enum kube_family f = 0; f < KUBE_FAMILIES; f++)
			if (sync_group_set_vip(s, g, f, take_found(s, found, g->name, f)) && g->is_suspect)
				s->counters.drifts++;
		g->lookup = s->n_lookups;
		g->is_fresh = true;
		g->is_suspect = false;
	}
}

static bool waits_for_pool(const struct sync_group *g, const struct vip_config *freed, uint32_t pool_idx)
{
	const struct sync_slot *slot = &g->slots[kube_family_of(&freed->vip)];
	const struct sync_refusal *refusal = slot->refusals[slot->vip != nullptr ? ATTEMPT_MOVE : ATTEMPT_PUT];
	if (refusal == nullptr || !vip_is_unplaced(refusal->vip))
		return false;
	return strcmp(refusal->vip->pool, freed->pool) == 0 || kube_pool_set_has(&slot->full, pool_idx);
}

// Retries one refused group at once, because a deleted VIP makes room for one other VIP: in its pool, or else perhaps
// in a quota.
static void hasten_retry(struct kube_sync *s, const struct vip_config *freed)
{
	struct sync_group *chosen = nullptr;
	const uint32_t pool_idx = pool_index_of(s, freed);
	memset(s->full, 0, sizeof s->full);
	for (uint32_t i = s->retries.running.n; i-- > 0;) {
		struct sync_group *g = SYNC_OWNER(paged_array_at(&s->retries.running, i), struct sync_group, retry);
		if (waits_for_pool(g, freed, pool_idx) || (chosen == nullptr && i == 0))
			chosen = g;
	}
	if (chosen == nullptr)
		return;
	sync_timer_stop(&s->retries, &chosen->retry);
	sync_group_retry(s, chosen);
}

static void on_applied(struct kube_sync *s)
{
	for (struct sync_item *item = s->sent.items; item < s->sent.items + s->sent.n_items; item++) {
		struct sync_group *g = item->group;
		const enum kube_family f = kube_family_of(&item->vip->vip);
		struct sync_slot *slot = &g->slots[f];
		sync_slot_forget_refusal(slot, item->attempt);
		g->is_fresh = false;
		if (slot->vip != nullptr && (item->attempt == ATTEMPT_MOVE || item->attempt == ATTEMPT_KEEP))
			hasten_retry(s, slot->vip);
		if (item->attempt == ATTEMPT_DELETE) {
			s->counters.vips_deleted++;
			slot->was_deleted_again = ip_addr_equal(&slot->deleted_addr, &item->vip->vip);
			slot->deleted_addr = item->vip->vip;
			hasten_retry(s, item->vip);
			sync_group_set_vip(s, g, f, nullptr);
			continue;
		}
		s->counters.vips_applied++;
		if (vip_is_unplaced(item->vip)) {
			s->counters.spills += has_spilled(s, slot, item->vip);
			sync_group_need_lookup(s, g); // the answer does not contain the address
		} else {
			sync_group_set_vip(s, g, f, item->vip);
			item->vip = nullptr;
		}
	}
	uint32_t *limit = &s->batch_limits[s->sent.stage];
	*limit = *limit < SYNC_BATCH_VIPS / 2 ? 2 * *limit : SYNC_BATCH_VIPS;
}

static void on_refused_alone(struct kube_sync *s, struct sync_item *item, const struct error *err)
{
	struct sync_slot *slot = &item->group->slots[kube_family_of(&item->vip->vip)];
	struct sync_refusal *refusal = memory_array(1, sizeof *refusal);
	if (!sync_has_memory(s, refusal != nullptr))
		return;
	note_full_pool(s, slot, item->vip, err);
	refusal->vip = item->vip;
	item->vip = nullptr;
	struct error shown = *err;
	error_set_change(&shown, 0, 0); // the user of a Service knows nothing of "change 2 of 2: "
	text_format(refusal->text, sizeof refusal->text, "%s%s", shown.text,
	            shown.option != ERROR_OPTION_NONE ? ". That is an option of anantactl, so ask the site's operator"
	                                              : "");
	sync_slot_forget_refusal(slot, item->attempt);
	slot->refusals[item->attempt] = refusal;
	s->counters.refusals++;
	if (slot->vip != nullptr)
		sync_group_need_lookup(s, item->group); // our copy of the VIP may be out of date
}

static void on_refused_batch(struct kube_sync *s)
{
	s->batch_limits[s->sent.stage] = s->sent.n_items / 2;
	for (uint32_t i = s->sent.n_items; i-- > 0;)
		if (!s->sent.items[i].group->is_unsure)
			sync_queue_prepend(&s->stages[s->sent.stage], &s->sent.items[i].group->stage);
}

static void on_unanswered(struct kube_sync *s)
{
	for (struct sync_link *l = s->stages[STAGE_SENT].first; l != nullptr; l = l->next)
		sync_group_need_lookup(s, SYNC_OWNER(l, struct sync_group, stage));
	if (s->sent.request.takes_over)
		sync_group_need_lookup(s, sync_holder(s, &s->sent.items[0].vip->vip));
	s->requests_due = mono_add_us(s->now, sync_backoff_us(s->n_unanswered++, SYNC_BACKOFF_SHORT_US));
	if (s->sent.n_items == 0)
		return;
	s->late_until = mono_add_us(s->now, LATE_COMMAND_US);
	if (mono_is_before(s->late_until, s->list_due))
		s->list_due = s->late_until;
}

static bool is_refusal(const struct error *err)
{
	const enum error_code code = err->code;
	if (error_row(err)->retry == RETRY_LATER)
		return false;
	return code == ERR_INVALID || code == ERR_NOT_FOUND || code == ERR_CONFLICT || code == ERR_LIMIT ||
	       code == ERR_DENIED || code == ERR_VERSION;
}

void sync_requests_clear(struct sync_sent *sent)
{
	for (uint32_t i = 0; i < sent->n_items; i++)
		vip_config_destroy(sent->items[i].vip);
	change_list_fini(&sent->request.changes);
	memory_free(sent->request.reserved);
	sent->request = (struct kube_sync_request){};
	sent->n_items = 0;
	sent->n_bytes = 0;
}

void kube_sync_on_answer(struct kube_sync *s, const struct error *err, uint64_t version, struct change_list *found,
                         struct mono_time now)
{
	const bool is_lookup = s->sent.stage == STAGE_LOOKUP;
	s->now = now;
	if (err == nullptr) {
		s->version = version;
		s->n_unanswered = 0;
		if (is_lookup)
			on_found(s, found);
		else
			on_applied(s);
	} else if (is_lookup || !is_refusal(err)) {
		on_unanswered(s);
	} else if (s->sent.n_items == 1 || s->sent.items[0].attempt == ATTEMPT_SWAP) {
		on_refused_alone(s, &s->sent.items[0], err);
	} else {
		on_refused_batch(s);
	}
	for (struct sync_group *g; (g = first_of(s, STAGE_SENT)) != nullptr;)
		sync_queue_append(&s->stages[g->is_unsure ? STAGE_LOOKUP : STAGE_DIRTY], &g->stage);
	sync_requests_clear(&s->sent);
}
