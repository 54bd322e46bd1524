#include "hostagent/core/health/notice_stamps.h"

#include <stdcountof.h>

// Returns the mux's entry, or else a free one or the oldest.
static struct notice_sender *find_sender(struct notice_stamps *s, uint32_t mux_tag)
{
	struct notice_sender *oldest = s->senders;
	for (struct notice_sender *sender = s->senders; sender < s->senders + s->n; sender++) {
		if (sender->mux_tag == mux_tag)
			return sender;
		if (mono_is_before(sender->heard, oldest->heard))
			oldest = sender;
	}
	return s->n < countof(s->senders) ? &s->senders[s->n++] : oldest;
}

// All notices of one step have the same stamp, so that one counts for a moment.
static bool follows(const struct notice_sender *last, const struct role_notice *n, uint64_t wall_us,
                    struct mono_time now)
{
	const int32_t lead = (int32_t)(n->stamp - last->stamp);
	const bool is_recent = mono_elapsed_us(last->heard, now) < 2 * ROLE_NOTICE_REPEAT_US;
	if (!role_notice_is_of_now(last->stamp, wall_us)) // the clocks may have been set back
		return true;
	return lead > 0 || (lead == 0 && is_recent);
}

bool notice_stamps_advance(struct notice_stamps *s, const struct heard_notice *heard, uint64_t wall_us,
                           struct mono_time now)
{
	const struct role_notice *n = &heard->notice;
	if (!role_notice_is_of_now(n->stamp, wall_us))
		return false;
	struct notice_sender *last = find_sender(s, heard->mux_tag);
	const bool is_known = last->mux_tag == heard->mux_tag;
	if (is_known && !follows(last, n, wall_us, now))
		return false;
	if (!is_known || n->stamp != last->stamp)
		*last = (struct notice_sender){ heard->mux_tag, n->stamp, now };
	return true;
}
