#include "hostagent/core/claims.h"

#include <string.h>

#include "common/base/scope.h"

static uint64_t later_us(uint64_t a_us, uint64_t b_us)
{
	return a_us > b_us ? a_us : b_us;
}

static void read_signs(struct share_state *s)
{
	struct share_signs *known = &s->claim.signs;
	known->announced_us = later_us(known->announced_us, __atomic_load_n(&s->signs.announced_us, __ATOMIC_RELAXED));
	known->answered_us = later_us(known->answered_us, __atomic_load_n(&s->signs.answered_us, __ATOMIC_RELAXED));
	known->peer_us = later_us(known->peer_us, __atomic_load_n(&s->signs.peer_us, __ATOMIC_RELAXED));
}

void claims_carry_over(const struct agent_config *before, const struct agent_config *config, struct mono_time now)
{
	for (uint32_t i = 0; i < config->shares.addresses.n; i++) {
		const struct agent_share *share = &config->shares.addresses.items[i];
		config->shares.states[i].claim = (struct share_claim){ .since = now };
		if (before == nullptr || before->shares.addresses.items == nullptr)
			continue;
		const struct agent_share *old = share_list_lookup(&before->shares.addresses, share->key.port, &share->key.addr);
		if (old == nullptr || !ip_addr_equal(&old->sharer, &share->sharer))
			continue;
		struct share_state *state = &before->shares.states[old - before->shares.addresses.items];
		read_signs(state);
		config->shares.states[i].claim = state->claim;
		__atomic_store_n(&config->shares.states[i].is_yielded, state->is_yielded, __ATOMIC_RELAXED);
	}
}

// A claim that has waited for a leader is void if the VM has given the address up meanwhile.
static enum sharing_step choose_step(const struct share_claim *c, bool is_claimed_by_vm, struct mono_time now)
{
	const uint64_t seen_us = later_us(c->signs.announced_us, c->signs.answered_us);
	const bool has_address = seen_us != 0 && mono_elapsed_us(mono_from_us(seen_us), now) < CLAIM_SILENCE_US;
	if (has_address && c->signs.announced_us > c->committed_us)
		return mono_is_before(now, c->announce_at) ? SHARING_NONE : SHARING_ANNOUNCED;
	if (has_address == is_claimed_by_vm || mono_is_before(now, c->report_at))
		return SHARING_NONE;
	if (has_address)
		return SHARING_PRESENT;
	return mono_elapsed_us(c->since, now) < CLAIM_SILENCE_US ? SHARING_NONE : SHARING_ABSENT;
}

static int collect_claim(const struct store *store, const struct agent_share *share, struct share_claim *c,
                         struct mono_time now, struct change_list *changes)
{
	const struct dip_info *shared = store_lookup_dip(store, &share->key.addr);
	const struct dip_info *sharer = store_lookup_dip(store, &share->sharer);
	if (shared == nullptr || sharer == nullptr) // the snapshot lags behind the store
		return 0;
	const bool is_holder = ip_addr_equal(&shared->sharing.holder, &share->sharer);
	const enum sharing_step step = choose_step(c, is_holder && shared->sharing.is_claimed, now);
	if (step == SHARING_NONE)
		return 0;
	struct change claim = { .key = object_key_of(OBJECT_DIP, shared),
		                    .dip = { .dip = shared->dip,
		                             .sharing = { .holder = share->sharer, .step = (uint8_t)step } } };
	memcpy(claim.dip.host, sharer->host, sizeof claim.dip.host);
	c->report_at = mono_add_us(now, CLAIM_INTERVAL_US);
	if (step == SHARING_ANNOUNCED) {
		claim.dip.sharing.claimed_ms = mono_elapsed_us(mono_from_us(c->signs.announced_us), now) / 1000;
		c->sent_us = c->signs.announced_us;
		c->announce_at = c->report_at;
	}
	return change_list_append(changes, &claim);
}

int claims_collect(const struct agent_config *config, const struct store *store, struct mono_time now,
                   struct change_list *changes)
{
	const struct agent_shares *shares = &config->shares;
	for (uint32_t i = 0; i < shares->addresses.n && changes->n < CLAIMS_PER_COMMAND; i++) {
		read_signs(&shares->states[i]);
		TRY(collect_claim(store, &shares->addresses.items[i], &shares->states[i].claim, now, changes));
	}
	return 0;
}

void claims_on_answer(const struct agent_config *config, bool is_applied)
{
	for (uint32_t i = 0; i < config->shares.addresses.n; i++) {
		struct share_claim *c = &config->shares.states[i].claim;
		if (is_applied && c->sent_us != 0)
			c->committed_us = c->sent_us + CLAIM_BURST_US;
		c->sent_us = 0;
	}
}

// Some guests never answer a probe, so silence counts only beside another sign.
static bool has_given_up(const struct share_claim *c, const struct dip_info *shared, struct mono_time now)
{
	const uint64_t seen_us = later_us(c->since.us, later_us(c->signs.announced_us, c->signs.answered_us));
	if (shared == nullptr || mono_elapsed_us(mono_from_us(seen_us), now) < CLAIM_SILENCE_US)
		return false;
	return shared->sharing.is_claimed || c->signs.answered_us != 0 || c->signs.peer_us != 0;
}

bool claims_yield(const struct agent_config *config, const struct store *store, bool has_leader, struct mono_time now)
{
	bool is_changed = false;
	for (uint32_t i = 0; i < config->shares.addresses.n; i++) {
		struct share_state *s = &config->shares.states[i];
		read_signs(s);
		const bool yields =
			!has_leader &&
			has_given_up(&s->claim, store_lookup_dip(store, &config->shares.addresses.items[i].key.addr), now);
		is_changed |= yields != s->is_yielded;
		__atomic_store_n(&s->is_yielded, yields, __ATOMIC_RELAXED);
	}
	return is_changed;
}
