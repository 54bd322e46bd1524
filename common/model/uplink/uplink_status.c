#include "common/model/uplink/uplink_status.h"

#include <string.h>

static const struct {
	const char *name;
	const char *inbound_repair;
} modes[] = {
	[UPLINK_UNKNOWN] = { "unknown", "" },
	[UPLINK_DPDK] = { "dpdk", "try the NIC's interface instead of uplink.device, " },
	[UPLINK_AF_PACKET] = { "af_packet", "" },
	[UPLINK_AF_XDP_COPY] = { "af_xdp-copy", "set uplink.driver to af_packet, " },
	[UPLINK_AF_XDP_ZERO_COPY] = { "af_xdp-zero-copy", "remove uplink.zero_copy, " },
	[UPLINK_SHARED] = { "shared", "" },
};

const char *uplink_mode_name(enum uplink_mode mode)
{
	return modes[mode].name;
}

const char *proof_result_name(enum proof_result result)
{
	static const char *const names[] = { [PROOF_OFF] = "off",
		                                 [PROOF_UNPROVED] = "unproved",
		                                 [PROOF_PASSED] = "passed",
		                                 [PROOF_LOST_OUTBOUND] = "lost-outbound",
		                                 [PROOF_LOST_INBOUND] = "lost-inbound" };
	return names[result];
}

const char *uplink_explain_proof(const struct uplink_status *u, bool is_ip6, char text[EVENT_CAUSE_BYTES])
{
	const char *setting = u->mode == UPLINK_SHARED ? "the interface's MTU" : "mtu";
	const size_t n = EVENT_CAUSE_BYTES;
	switch (uplink_result(u, is_ip6)) {
	case PROOF_OFF: text_copy(text, n, "not checked"); break;
	case PROOF_UNPROVED:
		text_format(text, n, "not proved, since no gateway or manager returns a ping of %u bytes in one piece", u->mtu);
		break;
	case PROOF_PASSED: text_format(text, n, "packets of %u bytes pass in both directions", u->mtu); break;
	case PROOF_LOST_OUTBOUND:
		text_format(text, n,
		            "short packets reach the gateway, but those of %u bytes do not: raise the MTU of the switch "
		            "ports and the gateway, or lower %s",
		            u->mtu, setting);
		break;
	case PROOF_LOST_INBOUND:
		text_format(text, n,
		            "packets of %u bytes leave, but only short ones arrive: %sraise the switch's MTU, or lower %s",
		            u->mtu, modes[u->mode].inbound_repair, setting);
		break;
	}
	return text;
}

bool uplink_is_virtual_function(const char *driver)
{
	const size_t n = strlen(driver);
	return n > 2 && strcmp(driver + n - 2, "vf") == 0;
}
