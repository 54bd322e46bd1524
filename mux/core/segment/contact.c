#include "mux/core/segment/contact.h"

#include "mux/core/segment/election.h"

static void listen_for(struct contact *c, uint64_t us, struct mono_time now)
{
	c->listens_until = mono_later(c->listens_until, mono_add_us(now, us));
	c->speaks_until = mono_add_us(c->listens_until, CONTACT_GAP_US);
}

void contact_on_frame(struct contact *c, enum contact_grade grade, struct mono_time now)
{
	if (mono_is_before(c->speaks_until, now))
		listen_for(c, CONTACT_LISTEN_US, now);
	c->speaks_until = mono_later(c->speaks_until, mono_add_us(now, CONTACT_GAP_US));
	for (uint32_t g = CONTACT_NEIGHBOR; g <= grade; g++) {
		if (mono_elapsed_us(c->heard[g], now) >= CONTACT_GAP_US)
			c->since[g] = now;
		c->heard[g] = now;
	}
}

static struct witness *lookup_witness(struct contact *c, const struct ip_addr *addr)
{
	for (struct witness *w = c->witnesses; w < c->witnesses + CONTACT_WITNESSES; w++)
		if (ip_addr_equal(&w->addr, addr))
			return w;
	return nullptr;
}

void contact_on_answer(struct contact *c, const struct ip_addr *from, const struct mac *mac, struct mono_time now)
{
	struct witness *w = lookup_witness(c, from);
	if (w == nullptr || ip_addr_is_unspecified(from))
		return;
	*w = (struct witness){ *from, *mac, true };
	c->has_returned |= mono_elapsed_us(c->heard[CONTACT_NEIGHBOR], now) >= CONTACT_GAP_US;
	contact_on_frame(c, w == c->witnesses ? CONTACT_ROUTER : CONTACT_NEIGHBOR, now);
}

void contact_add_witness(struct contact *c, const struct ip_addr *addr, const struct mac *mac)
{
	struct witness *w = lookup_witness(c, addr);
	if (w == nullptr) {
		w = &c->witnesses[1];
		memmove(w + 1, w, (CONTACT_WITNESSES - 2) * sizeof *w);
	}
	*w = (struct witness){ *addr, *mac, true };
}

bool contact_has_witness(const struct contact *c)
{
	return !ip_addr_is_unspecified(&c->witnesses[0].addr) || !ip_addr_is_unspecified(&c->witnesses[1].addr);
}

void contact_on_suspension(struct contact *c, struct mono_time now)
{
	c->since[CONTACT_NEIGHBOR] = c->since[CONTACT_ROUTER] = now;
}

static uint32_t count_due_polls(struct contact *c, struct mono_time now)
{
	if (mono_is_before(now, c->poll_at))
		return 0;
	c->poll_at = mono_add_us(now, CONTACT_POLL_US);
	if (mono_elapsed_us(c->heard[CONTACT_ROUTER], now) < CONTACT_POLL_US + CONTACT_ANSWER_US)
		return 1;
	c->witnesses[0].has_mac = false; // another router may have taken the address
	return CONTACT_WITNESSES;
}

uint32_t contact_step(struct contact *c, uint32_t n_missing, struct mono_time now)
{
	const bool has_lost_peer = n_missing > c->n_missing;
	const uint64_t stalled_us = mono_elapsed_us(c->stepped, now);
	c->n_missing = n_missing;
	c->stepped = now;
	if (n_missing == 0) {
		contact_on_frame(c, CONTACT_ROUTER, now);
		c->listens_until = now;
		return 0;
	}
	if (stalled_us >= CONTACT_GAP_US)
		listen_for(c, CONTACT_LISTEN_US, now);
	else if (has_lost_peer && stalled_us >= ELECTION_DEAD_US - ELECTION_HELLO_US) // the fault may be ours
		listen_for(c, ELECTION_DEAD_US, now);
	if (!contact_has_witness(c)) {
		contact_on_frame(c, CONTACT_NONE, now);
		return 0;
	}
	if (!has_lost_peer)
		return count_due_polls(c, now);
	c->speaks_until = mono_add_us(mono_later(now, c->listens_until), CONTACT_ANSWER_US);
	c->poll_at = mono_add_us(now, CONTACT_POLL_US);
	return CONTACT_WITNESSES;
}

enum contact_grade contact_grade(const struct contact *c, struct mono_time now)
{
	for (enum contact_grade g = CONTACT_ROUTER; g > CONTACT_NONE; g--) {
		const bool is_recent = mono_elapsed_us(c->heard[g], now) < CONTACT_GAP_US;
		if (is_recent && mono_elapsed_us(c->since[g], now) >= CONTACT_STEADY_US)
			return g;
	}
	return CONTACT_NONE;
}

// A segment without VIPs takes no steps.
static bool is_watching(const struct contact *c, struct mono_time now)
{
	return contact_has_witness(c) && mono_elapsed_us(c->stepped, now) < CONTACT_GAP_US;
}

bool contact_is_cut_off(const struct contact *c, const struct contact *sibling, struct mono_time now)
{
	if (!is_watching(c, now) && !is_watching(sibling, now))
		return false;
	return contact_grade(c, now) == CONTACT_NONE && contact_grade(sibling, now) == CONTACT_NONE;
}
