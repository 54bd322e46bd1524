#include "common/model/stored_causes.h"

#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/text.h"
#include "common/model/ip_addr.h"

// The rest of the text; NULL: it begins otherwise.
static const char *skip_start(const char *text, const char *start)
{
	return strncmp(text, start, strlen(start)) == 0 ? text + strlen(start) : nullptr;
}

// ---- marks ----

enum mark_cause cause_read_mark(const char *cause)
{
	static const struct {
		const char *text;
		enum mark_cause cause;
	} rows[] = {
		{ HOST_AWAITED, MARK_CAUSE_AWAITED },       { HOST_DORMANT, MARK_CAUSE_DORMANT },
		{ MOVE_EVACUATION, MARK_CAUSE_EVACUATION }, { PORT_NO_INTERFACE, MARK_CAUSE_NO_VM },
		{ PORT_NO_CARRIER, MARK_CAUSE_NO_VM },      { PORT_NO_SOCKET, MARK_CAUSE_NO_VM },
		{ PORT_NO_LISTENER, MARK_CAUSE_NO_VM },     { SERVER_DRAIN, MARK_CAUSE_SERVER_DRAIN },
	};
	for (size_t i = 0; i < countof(rows); i++)
		if (strcmp(cause, rows[i].text) == 0)
			return rows[i].cause;
	if (skip_start(cause, NODE_DRAIN) != nullptr)
		return MARK_CAUSE_NODE_DRAIN;
	return skip_start(cause, HOST_STOPPED) != nullptr ? MARK_CAUSE_STOPPED : MARK_CAUSE_OTHER;
}

// Replicas must agree on this.
bool cause_probe_was_declined(const char *cause)
{
	const char *failure = strstr(cause, ": "); // the first one, since a check script's reason may follow
	if (failure == nullptr)
		return false;
	const char *number = skip_start(failure, ": status ");
	if (number == nullptr)
		return strcmp(failure, ": NOT_SERVING") == 0;
	const unsigned long status = strtoul(number, nullptr, 10);
	return status >= 200 && status != 500 && status != 502 && status != 504;
}

bool cause_probe_is_awaited(const char *cause)
{
	return strcmp(cause, PROBE_AWAITED) == 0;
}

// ---- events and troubles ----

// Copies the text up to the first of these characters.
static bool copy_word(const char *text, const char *ends, char *ret_word, size_t size)
{
	const size_t n = strcspn(text, ends);
	return n < size && text_format(ret_word, size, "%.*s", (int)n, text);
}

bool cause_read_back_in(const char *cause, uint64_t most_s, uint64_t *ret_s)
{
	char digits[16];
	const char *words = strstr(cause, VIP_BACK_IN);
	return words != nullptr && copy_word(words + strlen(VIP_BACK_IN), " ", digits, sizeof digits) &&
	       text_parse_u64(digits, 1, most_s, ret_s);
}

bool cause_read_trouble_object(const char *cause, char *ret_object, size_t size)
{
	const char *object = skip_start(cause, "[");
	const char *end = object != nullptr ? strstr(object, "] ") : nullptr;
	return end != nullptr && end > object && text_format(ret_object, size, "%.*s", (int)(end - object), object);
}

bool cause_read_mux_state(const char *cause, char *ret_word, size_t size)
{
	return copy_word(cause, ", ", ret_word, size);
}

bool cause_read_leading_addr(const char *text, struct ip_addr *ret_addr)
{
	char word[IP_ADDR_TEXT_BYTES];
	return copy_word(text, " ", word, sizeof word) && ip_addr_parse(word, ret_addr, nullptr) == 0;
}

bool cause_read_vip_of_dip_event(const char *cause, struct ip_addr *ret_vip)
{
	const char *of_drain = skip_start(cause, "of VIP ");
	return cause_read_leading_addr(of_drain != nullptr ? of_drain : cause, ret_vip);
}

enum link_end cause_read_link_end(const char *cause)
{
	if (strstr(cause, "silent") != nullptr)
		return LINK_END_SILENT;
	return strstr(cause, PEER_CLOSED) != nullptr ? LINK_END_CLOSED : LINK_END_OTHER;
}

bool cause_has_other_gateways(const char *cause)
{
	return strstr(cause, TROUBLE_OTHER_GATEWAYS) != nullptr;
}

// ---- captured packets ----

bool cause_read_fate(const char *comment, const char *node, enum packet_fate *ret_fate, char *ret_detail, size_t size)
{
	static const struct {
		const char *start;
		enum packet_fate fate;
		const char *ends; // of the detail
	} rows[] = {
		{ ": delivered to ", FATE_DELIVERED, " " }, { ": forwarded to ", FATE_FORWARDED, " " },
		{ ": dropped: ", FATE_DROPPED, ": " },      { ": answered: ", FATE_ANSWERED, ": " },
		{ ": answered", FATE_ANSWERED, " " },
	};
	const char *rest = skip_start(comment, node);
	*ret_fate = FATE_OTHER;
	for (size_t i = 0; rest != nullptr && *ret_fate == FATE_OTHER && i < countof(rows); i++) {
		const char *detail = skip_start(rest, rows[i].start);
		if (detail != nullptr && copy_word(detail, rows[i].ends, ret_detail, size))
			*ret_fate = rows[i].fate;
	}
	return rest != nullptr;
}
