// Any sequence of authentic role notices, at any times: each is written again as it was read, a backend that a mux
// uses is active, only a notice about the backend itself closes its connections, and no notice holds for ever.
#include "common/base/check.h"
#include "hostagent/core/health/modes.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

// The first byte of an input. Arrivals follow it.
enum { STAYS_AT_HOLDER = 1, CLOSES = 2, IS_UNHEALTHY = 4, NEEDS_OWN_MUX = 8 };

struct arrival {
	uint64_t stamp;
	uint32_t flags;
	uint16_t pause_ms;
	uint8_t vip;
	uint8_t mux; // 0 is the server's own
};

static bool is_unhealthy(const struct mode_entry *e, void *options)
{
	return (*(const uint8_t *)options & IS_UNHEALTHY) != 0;
}

static void on_change(const struct mode_entry *e, enum backend_mode before, void *options)
{
	CHECK(e->state.mode != before);
}

static struct heard_notice read_notice(const struct arrival *r)
{
	const struct path_probe probe = { .next = pin_addr_from_ip4(r->vip), .stamp_us = r->stamp, .flags = r->flags };
	const struct role_notice notice = role_notice_of_probe(&probe);
	const struct path_probe again = role_notice_to_probe(&notice);
	CHECK(pin_addr_equal(&again.next, &probe.next) && again.stamp_us == probe.stamp_us);
	CHECK(again.flags == ((probe.flags & ~7u) | ROLE_NOTICE_DATED));
	return (struct heard_notice){ notice, r->mux, r->mux == 0 };
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (size == 0)
		return 0;
	uint8_t options = data[0];
	const struct modes_handler handler = { is_unhealthy, on_change, &options };
	struct mode_entry entry = { .subject = { pin_addr_from_ip4(1), 1, 53, IP_PROTO_UDP },
		                        .stays_at_holder = (options & STAYS_AT_HOLDER) != 0,
		                        .closes_on_failover = (options & CLOSES) != 0 };
	struct modes modes = { .n = 1, .items = &entry, .needs_own_mux = (options & NEEDS_OWN_MUX) != 0 };
	struct mono_time now = { 0 };
	struct mono_time may_close_until = { 0 };
	struct arrival r;
	for (size_t at = 1; at + sizeof r <= size; at += sizeof r) {
		memcpy(&r, data + at, sizeof r);
		now = mono_add_us(now, r.pause_ms * 1000ull);
		const struct heard_notice heard = read_notice(&r);
		const bool is_ours = memcmp(&heard.notice.subject, &entry.subject, sizeof entry.subject) == 0;
		const uint32_t role = is_ours ? heard.notice.role : BACKEND_ROLE_NONE;
		if (role >= BACKEND_ROLE_UNUSED && role <= BACKEND_ROLE_REPLACED)
			may_close_until = mono_add_us(now, MODES_NOTICE_US);
		modes_on_notice(&modes, &heard, now);
		modes_evaluate(&modes, &handler, now);
		if (role == BACKEND_ROLE_SERVING) {
			REACHED("a backend that serves");
			CHECK(entry.state.mode == MODE_ACTIVE);
		}
		if (entry.state.mode == MODE_CLOSING) {
			REACHED("a backend that closes");
			CHECK(entry.closes_on_failover && mono_is_before(now, may_close_until));
		}
	}
	modes_evaluate(&modes, &handler, mono_add_us(now, MODES_NOTICE_US));
	CHECK(entry.state.mode == (entry.stays_at_holder && modes.needs_own_mux ? MODE_STANDBY : MODE_ACTIVE));
	return 0;
}
