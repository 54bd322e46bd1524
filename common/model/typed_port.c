#include "common/model/typed_port.h"

#include "common/base/quantity.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/model/traffic.h"
#include "common/model/typed_addr.h"

#define PORTS_TEXT_BYTES 64

int typed_protocol_parse(const char *text, uint8_t *ret_protocol, struct error *err)
{
	static const struct field_word icmp6_words[] = { { "icmp6", 58 }, { "icmpv6", 58 }, { "ipv6-icmp", 58 }, { 0 } };
	const struct field_word *word = field_word_parse(traffic_protocols, text);
	if (word == nullptr)
		word = field_word_parse(icmp6_words, text);
	uint64_t number = word != nullptr ? word->value : 0;
	if (number == TRAFFIC_ANY || (word == nullptr && !text_parse_u64(text, 1, TRAFFIC_ANY - 1, &number)))
		return error_set(err, ERR_INVALID, "must be tcp, udp, icmp, icmp6 or a number, got \"%.40s\"", text);
	*ret_protocol = (uint8_t)number;
	return 0;
}

int typed_port_parse(const char *text, uint16_t *ret_port, struct error *err)
{
	uint64_t port;
	if (quantity_parse(text, UNIT_PLAIN, 1, UINT16_MAX, &port, nullptr) != 0)
		return error_set(err, ERR_INVALID, "a port must be 1 to 65535, got \"%.40s\"", text);
	*ret_port = (uint16_t)port;
	return 0;
}

// Ends the text at the separator, and returns the rest. Returns nullptr if the text has no separator.
static char *cut_at(char *text, const char *separator)
{
	char *at = strstr(text, separator);
	if (at == nullptr)
		return nullptr;
	*at = '\0';
	return at + strlen(separator);
}

static int parse_transport(const char *text, uint8_t *ret_protocol, struct error *err)
{
	if (typed_protocol_parse(text, ret_protocol, nullptr) != 0 ||
	    (*ret_protocol != TRAFFIC_TCP && *ret_protocol != TRAFFIC_UDP))
		return error_set(err, ERR_INVALID, "the protocol must be tcp or udp, got \"%.40s\"", text);
	return 0;
}

int typed_ports_parse(const char *text, struct typed_ports *ret_ports, struct error *err)
{
	static const struct field_word all_ports[] = { { "all", 0 }, { 0 } };
	char copy[PORTS_TEXT_BYTES];
	char *first = copy;
	struct typed_ports p = {};
	if (!text_copy(copy, sizeof copy, text))
		return error_set(err, ERR_INVALID, "a port must be 1 to 65535, got \"%.40s...\"", text);
	char *protocol = cut_at(first, "/");
	if (protocol != nullptr && field_word_parse(traffic_protocols, first) != nullptr) { // udp/53, as firewalls write it
		first = protocol;
		protocol = copy;
	}
	if (strchr(first, '.') != nullptr && strchr(first, ':') != nullptr)
		return error_set(err, ERR_INVALID, "takes no address; write it like 443:8443, got \"%.60s\"", text);
	const char *target = cut_at(first, strstr(first, "->") != nullptr ? "->" : ":");
	const char *last = cut_at(first, "-");
	if (field_word_parse(traffic_protocols, first) != nullptr ||
	    (protocol != nullptr && strchr(protocol, ':') != nullptr))
		return error_set(err, ERR_INVALID, "the protocol comes last, as in 53:5353/udp");
	const bool is_all = last == nullptr && field_word_parse(all_ports, first) != nullptr;
	if (is_all)
		last = "65535";
	TRY(typed_port_parse(is_all ? "1" : first, &p.first, err));
	if (last != nullptr)
		TRY(typed_port_parse(last, &p.last, err));
	if (protocol != nullptr)
		TRY(parse_transport(protocol, &p.protocol, err));
	if (last != nullptr && p.last <= p.first)
		return error_set(err, ERR_INVALID, "a range must ascend, got %u-%u", p.first, p.last);
	if (target != nullptr && last != nullptr)
		return error_set(err, ERR_INVALID,
		                 "with a range, a server gets the port that the client asked for; omit :%.20s", target);
	if (target != nullptr)
		TRY(typed_port_parse(target, &p.target, err));
	*ret_ports = p;
	return 0;
}

// Returns the text after "SCHEME://", or the whole text if it has no scheme.
static const char *take_scheme(const char *text, struct typed_host *h)
{
	const size_t n = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ");
	if (n == 0 || n >= sizeof h->scheme || strncmp(text + n, "://", 3) != 0)
		return text;
	for (size_t i = 0; i < n; i++)
		h->scheme[i] = (char)(text[i] | ('a' - 'A'));
	if (strcmp(h->scheme, "tcp") == 0)
		h->protocol = TRAFFIC_TCP;
	if (strcmp(h->scheme, "udp") == 0)
		h->protocol = TRAFFIC_UDP;
	return text + n + 3;
}

// Splits h->name, which has HOST[:PORT[/PROTOCOL]].
static int split_host(struct typed_host *h, struct error *err)
{
	char *name = h->name;
	if (typed_addr_parse(name, &h->addr, nullptr) == 0) {
		h->has_addr = true;
		return 0;
	}
	char *tail = name[0] == '[' ? strchr(name, ']') : name;
	if (tail == nullptr || strchr(tail, ':') != strrchr(tail, ':'))
		return error_set(err, ERR_INVALID, "write IPv6 as [ADDRESS] or [ADDRESS]:PORT, got \"%.60s\"", name);
	char *port = cut_at(tail, ":");
	const char *protocol = port != nullptr ? cut_at(port, "/") : nullptr;
	if (port != nullptr)
		TRY(typed_port_parse(port, &h->port, err));
	if (protocol != nullptr)
		TRY(parse_transport(protocol, &h->protocol, err));
	h->has_addr = name[0] == '[' || (strchr(name, '.') != nullptr && name[strspn(name, "0123456789.")] == '\0');
	if (name[0] == '[' && strchr(name, ':') == nullptr && strcmp(tail, "]") == 0 && port != nullptr) { // [10.0.0.1]:80
		*tail = '\0';
		name++;
	}
	return h->has_addr ? typed_addr_parse(name, &h->addr, err) : 0;
}

int typed_host_parse(const char *text, struct typed_host *ret_host, struct error *err)
{
	struct typed_host h = {};
	const char *host = take_scheme(text, &h);
	const bool is_url = host != text;
	h.path = host + strcspn(host, is_url ? "/?#" : "");
	const size_t n = (size_t)(h.path - host);
	if (n >= sizeof h.name)
		return error_set(err, ERR_INVALID, "\"%.60s...\" is too long", text);
	memcpy(h.name, host, n);
	if (is_url && strchr(h.name, '@') != nullptr) // the message must not repeat a password
		return error_set(err, ERR_INVALID, "the URL must have no user name or password");
	if (split_host(&h, err) != 0)
		return ERR_INVALID;
	if (h.has_addr)
		h.name[0] = '\0';
	*ret_host = h;
	return 0;
}

int typed_endpoint_parse(const char *text, struct typed_host *ret_host, struct error *err)
{
	if (typed_host_parse(text, ret_host, err) != 0)
		return ERR_INVALID;
	if (ret_host->port != 0)
		return 0;
	if (text[0] != '[' && strchr(text, ':') != strrchr(text, ':'))
		return error_set(err, ERR_INVALID, "\"%.60s\": an IPv6 address needs brackets: [ADDRESS]:PORT", text);
	return error_set(err, ERR_INVALID, "\"%.60s\" is not of the form ADDRESS:PORT", text);
}

uint16_t typed_host_port(const struct typed_host *host)
{
	if (host->port == 0 && strcmp(host->scheme, "http") == 0)
		return 80;
	if (host->port == 0 && strcmp(host->scheme, "https") == 0)
		return 443;
	return host->port;
}
