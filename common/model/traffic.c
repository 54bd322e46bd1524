#include "common/model/traffic.h"

#include "common/base/text.h"
#include "common/model/value_text.h"

const struct field_word traffic_protocols[] = {
	{ "tcp", TRAFFIC_TCP }, { "udp", TRAFFIC_UDP }, { "icmp", TRAFFIC_ICMP }, { "sctp", 132 }, { "gre", 47 },
	{ "esp", 50 },          { "ah", 51 },           { "any", TRAFFIC_ANY },   { nullptr, 0 },
};

int traffic_validate(const struct traffic *t, struct error *err)
{
	const struct ip_prefix *prefix = &t->peers.prefix;
	if (t->first_port > t->last_port || (t->first_port == 0 && t->last_port != 0))
		return error_set(err, ERR_INVALID, "ports: %u-%u is not a range of ports", t->first_port, t->last_port);
	if (t->first_port != 0 && t->protocol != TRAFFIC_TCP && t->protocol != TRAFFIC_UDP)
		return error_set(err, ERR_INVALID, "ports: need the protocol \"tcp\" or \"udp\"");
	if (prefix->bits > (ip_addr_is_v4(&prefix->addr) ? 32 : 128))
		return error_set(err, ERR_INVALID, "prefix: /%u is longer than the address", prefix->bits);
	if (!ip_prefix_is_clean(prefix))
		return error_set(err, ERR_INVALID, "prefix: %s has bits beyond its length", IP_PREFIX_TEXT(prefix));
	return 0;
}

const char *traffic_format_service(const struct traffic *t, char buf[TRAFFIC_TEXT_BYTES])
{
	const struct field_word *word = field_word_of(traffic_protocols, t->protocol);
	if (word == nullptr)
		text_format(buf, TRAFFIC_TEXT_BYTES, "protocol %u", t->protocol);
	else if (t->first_port == 0)
		text_copy(buf, TRAFFIC_TEXT_BYTES, word->text);
	else if (t->first_port == t->last_port)
		text_format(buf, TRAFFIC_TEXT_BYTES, "%s %u", word->text, t->first_port);
	else
		text_format(buf, TRAFFIC_TEXT_BYTES, "%s %u-%u", word->text, t->first_port, t->last_port);
	return buf;
}
