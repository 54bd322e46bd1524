#include "common/io/node/capture/packet_text.h"

#include <string.h>

#define END_TEXT_BYTES (IP_ADDR_TEXT_BYTES + 8)

static const char *format_addr(const uint8_t *bytes, char *buf)
{
	struct ip_addr addr;
	memcpy(addr.bytes, bytes, sizeof addr.bytes);
	return ip_addr_format(&addr, buf);
}

static const char *format_end(const struct capture_ends *e, const uint8_t *bytes, be16 port, char *buf)
{
	char addr[IP_ADDR_TEXT_BYTES];
	format_addr(bytes, addr);
	if (!e->has_ports)
		text_format(buf, END_TEXT_BYTES, "%s", addr);
	else
		text_format(buf, END_TEXT_BYTES, strchr(addr, ':') != nullptr ? "[%s]:%u" : "%s:%u", addr, be16_to(port));
	return buf;
}

// ": runt: the frame is shorter than its headers"; "" without a reason.
static const char *format_reason(const struct capture_record *r, char *buf)
{
	const enum drop_reason reason = (enum drop_reason)r->reason;
	buf[0] = '\0';
	if (reason != DROP_NONE)
		text_format(buf, CAPTURE_TEXT_BYTES, ": %s: %s", drop_reason_name(reason), drop_reason_text(reason));
	return buf;
}

const char *capture_packet_format(const char *node, const struct capture_record *r, const char *to_port, char *buf)
{
	char from[END_TEXT_BYTES] = "";
	char to[END_TEXT_BYTES] = "";
	char reason[CAPTURE_TEXT_BYTES];
	format_reason(r, reason);
	if (r->has_left) {
		format_end(&r->left, r->left.src, r->left.src_port, from);
		format_end(&r->left, r->left.dst, r->left.dst_port, to);
	}
	switch ((enum capture_verdict)r->verdict) {
	case CAPTURE_DROPPED:
		if (r->reason == DROP_NONE)
			text_format(buf, CAPTURE_TEXT_BYTES, "%s: taken by the node itself", node);
		else
			text_format(buf, CAPTURE_TEXT_BYTES, "%s: dropped%s", node, reason);
		break;
	case CAPTURE_SENT:
		if (r->is_tunneled)
			text_format(buf, CAPTURE_TEXT_BYTES, "%s: forwarded to %s", node, format_addr(r->tunnel, to));
		else
			text_format(buf, CAPTURE_TEXT_BYTES, "%s: sent to %s from %s", node, to, from);
		break;
	case CAPTURE_DELIVERED:
		text_format(buf, CAPTURE_TEXT_BYTES, "%s: delivered to %s at %s from %s", node, to, to_port, from);
		break;
	case CAPTURE_ANSWERED: text_format(buf, CAPTURE_TEXT_BYTES, "%s: answered%s", node, reason); break;
	case CAPTURE_TO_NODE: text_format(buf, CAPTURE_TEXT_BYTES, "%s: passed to the node itself", node); break;
	case CAPTURE_HELD: text_format(buf, CAPTURE_TEXT_BYTES, "%s: held, and forwarded later", node); break;
	}
	return buf;
}
