// Any frames through both swaps of locators. Neither reads or writes beyond its frame, changes a source, or removes a
// tunnel that holds a packet for another member.
#include "hostagent/core/path/network/locators.h"
#include "tests/fuzz/hostagent/frames.h"
#include "tests/unit/hostagent/members.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void init(struct agent_fixture *f)
{
	members_init(f, 16);
	members_add_routes(f);
	members_add_locators(f);
}

static struct ip_addr read_addr(const uint8_t *frame, bool is_source)
{
	const uint8_t *ip = frame + ETH_BYTES;
	struct ip_addr addr = ip_addr_from_v4(load32(ip + (is_source ? 12 : 16)));
	if (ip[0] >> 4 == 6)
		memcpy(addr.bytes, ip + (is_source ? 8 : 24), sizeof addr.bytes);
	return addr;
}

static void check_source(const uint8_t *before, const uint8_t *after)
{
	const struct ip_addr sent = read_addr(before, true);
	const struct ip_addr seen = read_addr(after, true);
	CHECK(ip_addr_equal(&sent, &seen));
}

static void check_from_uplink(const struct agent_fixture *f, const uint8_t *before, uint8_t *frame, uint32_t len)
{
	const uint32_t n_removed = locators_from_uplink(f->config, frame, len);
	if (memcmp(before, frame, len) == 0)
		return;
	const struct ip_addr sent_to = read_addr(before, false);
	const struct ip_addr dip = read_addr(frame + n_removed, false);
	const struct dip_info *member = store_lookup_dip(&f->store, &dip);
	check_source(before + n_removed, frame + n_removed);
	if (ip_addr_equal(&sent_to, &dip)) // only a quote has changed
		return;
	CHECK(member != NULL && ip_addr_equal(&member->locator, &sent_to));
	if (n_removed > 0)
		REACHED("a relayed packet");
	else
		REACHED("a packet for a locator");
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct agent_fixture *f = fuzz_fixture_of(init);
	struct frames frames = { .at = data, .n_left = size };
	uint32_t len;
	for (uint8_t *buffer = frames_next(&frames, &len); buffer != NULL; buffer = frames_next(&frames, &len)) {
		uint8_t *frame = buffer + AGENT_HEADROOM;
		uint8_t before[2048];
		if (frames.segment_bytes != 0 && len > AGENT_HEADERS_BYTES)
			len = AGENT_HEADERS_BYTES;
		memcpy(before, frame, len);
		check_from_uplink(f, before, frame, len);
		memcpy(frame, before, len);
		if (locators_to_uplink(f->config, frame, len)) {
			check_source(before, frame);
			REACHED("a packet that gets a locator");
		}
		free(buffer);
	}
	return 0;
}
