#include "common/packet/offload/moderation.h"

#include "common/packet/headers.h"
#include "common/packet/segments.h"

static uint32_t find_pause_us(const struct moderation *m, uint64_t lap_us)
{
	const uint64_t by_bytes = lap_us * MODERATION_BATCH_BYTES / m->lap_bytes;
	const uint64_t by_frames = lap_us * MODERATION_BATCH_FRAMES / m->lap_frames;
	const uint64_t us = by_bytes < by_frames ? by_bytes : by_frames;
	if (us < MODERATION_PAUSE_MIN_US)
		return MODERATION_PAUSE_MIN_US;
	return us < MODERATION_PAUSE_MAX_US ? (uint32_t)us : MODERATION_PAUSE_MAX_US;
}

void moderation_on_large(struct moderation *m, enum moderation_way way, uint32_t n_bytes, uint64_t now_us)
{
	if (way != m->way)
		*m = (struct moderation){ .way = way, .lap_begun_us = now_us };
	m->lap_frames++;
	m->lap_bytes += n_bytes;
	if (m->lap_bytes >= MODERATION_LAP_BYTES) {
		const uint32_t pause_us = find_pause_us(m, now_us - m->lap_begun_us);
		*m = (struct moderation){ .way = way, .pause_us = pause_us, .lap_begun_us = now_us };
	}
	m->n_pauses_left = MODERATION_PAUSES;
}

static bool is_bare_ack(uint8_t *frame, uint32_t len)
{
	const struct segment s = segment_read(frame, len);
	return s.kind == SEGMENT_ALONE && s.payload_bytes == 0 &&
	       (((const struct tcp_header *)(frame + s.l4_off))->flags & (TCP_SYN | TCP_FIN | TCP_RST)) == 0;
}

void moderation_on_ordinary(struct moderation *m, enum moderation_way way, uint8_t *frame, uint32_t len)
{
	if (way == m->way || is_bare_ack(frame, len))
		m->lap_frames++;
	else
		*m = (struct moderation){ .way = MODERATION_NO_WAY };
}

uint32_t moderation_take_pause(struct moderation *m)
{
	if (m->n_pauses_left == 0)
		return 0;
	m->n_pauses_left--;
	return m->pause_us;
}
