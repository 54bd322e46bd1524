#include "hostagent/core/config/cut_off.h"

static struct mono_time later(struct mono_time t, uint32_t ms)
{
	return mono_add_us(t, ms * 1000ULL);
}

void cut_off_on_attach(struct cut_off *c, const struct dip_info *dip, const struct dip_info *before,
                       struct mono_time now)
{
	if (c->n < CUT_OFF_MAX)
		c->suspects[c->n] = (struct suspect){ .dip = *dip,
			                                  .before = before != nullptr ? *before : (struct dip_info){ .host = "" },
			                                  .at = now };
	c->last = now;
	c->n++;
}

void cut_off_on_port(struct cut_off *c, struct mono_time now)
{
	c->last = now;
}

enum cut_off_verdict cut_off_step(struct cut_off *c, struct mono_time heard, struct mono_time now, uint32_t *ret_n)
{
	*ret_n = c->n;
	if (!mono_is_before(now, later(c->stepped, CUT_OFF_STALL_MS)))
		c->woken = now;
	c->stepped = now;
	if (c->is_taken_back) {
		const bool is_proven = mono_is_before(c->taken_back, heard);
		if (!is_proven && mono_is_before(now, later(c->taken_back, CUT_OFF_MS)))
			return CUT_OFF_NOT;
		c->is_taken_back = false;
		c->is_second_try = is_proven && !c->is_second_try;
		c->last = now;
		if (c->is_second_try)
			return CUT_OFF_TRY_AGAIN;
		c->n = 0;
		return is_proven ? CUT_OFF_PROVEN : CUT_OFF_PUT_BACK;
	}
	if (c->n > 0 && !mono_is_before(heard, later(c->last, CUT_OFF_PROOF_MS)))
		c->n = 0;
	if (c->n == 0 && c->is_second_try) {
		c->is_second_try = false;
		*ret_n = *ret_n < CUT_OFF_MAX ? *ret_n : CUT_OFF_MAX;
		return CUT_OFF_CLEARED;
	}
	const struct mono_time silent_since = mono_is_before(heard, c->woken) ? c->woken : heard;
	if (c->n == 0 || c->n > CUT_OFF_MAX || mono_is_before(now, later(silent_since, CUT_OFF_MS)))
		return CUT_OFF_NOT;
	c->is_taken_back = true;
	c->taken_back = now;
	return CUT_OFF_TAKE_BACK;
}

static struct change put(const struct dip_info *dip)
{
	return (struct change){ .key = object_key_of_addr(OBJECT_DIP, &dip->dip), .dip = *dip };
}

struct change cut_off_undo(const struct suspect *s)
{
	if (s->before.host[0] != '\0')
		return put(&s->before);
	return (struct change){ .key = object_key_of_addr(OBJECT_DIP, &s->dip.dip), .is_delete = true };
}

struct change cut_off_redo(const struct suspect *s)
{
	return put(&s->dip);
}
