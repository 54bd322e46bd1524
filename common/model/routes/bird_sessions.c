#include "common/model/routes/bird_sessions.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/text.h"
#include "common/model/routes/export_policy.h"

enum { CODE_GREETING = 1, CODE_PROTOCOL = 1002, CODE_DETAILS = 1006, CODE_BFD = 1020 };
enum { MESSAGE_CHARS = 96 }; // with more, an event would be cut

// The states of RFC 4271 that matter here, and BIRD's own for a protocol that is not running.
enum fsm_state { FSM_DOWN, FSM_IDLE, FSM_CONNECT, FSM_ACTIVE, FSM_OPEN_SENT, FSM_ESTABLISHED, FSM_OTHER };

static enum fsm_state fsm_state_of(const struct bgp_session *s)
{
	static const char *const names[FSM_OTHER] = { "Down", "Idle", "Connect", "Active", "OpenSent", "Established" };
	enum fsm_state state = FSM_DOWN;
	while (state < FSM_OTHER && strcmp(s->state, names[state]) != 0)
		state++;
	return state;
}

void bird_sessions_begin(struct bird_sessions *b)
{
	*b = (struct bird_sessions){};
}

// The next word, cut to buf. Returns what is behind it.
static const char *take_word(const char *at, char *buf, size_t size)
{
	at += strspn(at, " \t");
	size_t n = strcspn(at, " \t\r");
	text_format(buf, size, "%.*s", (int)(n < size ? n : size - 1), at);
	return at + n;
}

// A router's text ends up on terminals, and between quotes in logs.
static void copy_printable(char *buf, size_t size, const char *text)
{
	text_format(buf, size, "%s", text);
	for (char *c = buf; *c != '\0'; c++)
		if (*c < ' ' || *c > '~' || strchr("\"\\`", *c) != nullptr)
			*c = '?';
}

static bool take_addr(const char *text, struct bgp_session *s)
{
	char word[IP_ADDR_TEXT_BYTES + 16];
	(void)take_word(text, word, sizeof word);
	char *scope = strchr(word, '%'); // a link-local one names its interface
	if (scope != nullptr) {
		*scope = '\0';
		copy_printable(s->interface, sizeof s->interface, scope + 1);
	}
	return ip_addr_parse(word, &s->router, nullptr) == 0;
}

// What stands behind "Name:"; NULL: the line is another one.
static const char *value_of(const char *line, const char *name)
{
	size_t n = strlen(name);
	line += strspn(line, " \t");
	if (strncmp(line, name, n) != 0)
		return nullptr;
	return line + n + strspn(line + n, " \t");
}

// "peer_router1  BGP  ---  up  09:11:36.054  Established"; what it is of follows, with its address.
static void begin_protocol(struct bird_sessions *b, const char *text)
{
	char type[8];
	(void)take_word(take_word(text, type, sizeof type), type, sizeof type);
	if (b->is_in_session && ip_addr_is_unspecified(&b->items[b->n - 1].router))
		b->n--; // one that waits for whoever comes
	const bool is_bgp = strcmp(type, "BGP") == 0;
	b->has_more |= is_bgp && b->n == BGP_SESSIONS_MAX;
	b->is_in_session = is_bgp && !b->has_more;
	b->message[0] = '\0';
	b->channel = 0;
	if (b->is_in_session)
		b->items[b->n++] = (struct bgp_session){};
}

// BIRD shows a message until the next shutdown or reset, which are the only notifications that carry one.
static void take_error(struct bgp_session *s, const char *error, const char *message)
{
	copy_printable(s->error, sizeof s->error, error);
	const char *received = value_of(s->error, "Received:");
	if (received == nullptr)
		return;
	if (message[0] != '\0' && value_of(received, "Administrative") != nullptr)
		text_format(s->notification, sizeof s->notification, "%s: '%.*s'", received, MESSAGE_CHARS, message);
	else
		text_format(s->notification, sizeof s->notification, "%s", received);
}

static void take_state(struct bgp_session *s, const char *text)
{
	(void)take_word(text, s->state, sizeof s->state);
	s->is_up = fsm_state_of(s) == FSM_ESTABLISHED;
	s->lacks_ip4 = s->lacks_ip6 = s->is_up; // until its channels follow
}

static uint8_t family_of_channel(const char *text)
{
	char name[8];
	(void)take_word(text, name, sizeof name);
	if (strcmp(name, "ipv4") == 0)
		return 4;
	return strcmp(name, "ipv6") == 0 ? 6 : 0;
}

static void take_channel_state(struct bgp_session *s, uint8_t channel, const char *text)
{
	if (value_of(text, "UP") == nullptr)
		return;
	s->lacks_ip4 &= channel != 4;
	s->lacks_ip6 &= channel != 6;
}

static void take_detail(struct bird_sessions *b, const char *text)
{
	struct bgp_session *s = &b->items[b->n - 1];
	const char *value;
	if ((value = value_of(text, "Neighbor address:")) != nullptr)
		(void)take_addr(value, s);
	else if ((value = value_of(text, "BGP state:")) != nullptr)
		take_state(s, value);
	else if ((value = value_of(text, "Channel ")) != nullptr)
		b->channel = family_of_channel(value);
	else if ((value = value_of(text, "State:")) != nullptr)
		take_channel_state(s, b->channel, value);
	else if ((value = value_of(text, "Last error:")) != nullptr)
		take_error(s, value, b->message);
	else if ((value = value_of(text, "Message:")) != nullptr)
		copy_printable(b->message, sizeof b->message, value);
}

// "10.9.0.1  veb  Up  09:11:36.013  0.100  0.300"
static void take_bfd(struct bird_sessions *b, const char *text)
{
	char state[8];
	struct bgp_session bfd = {};
	if (!take_addr(text, &bfd))
		return;
	const char *rest = take_word(text, state, sizeof state);
	(void)take_word(take_word(rest, bfd.interface, sizeof bfd.interface), state, sizeof state);
	for (struct bgp_session *s = b->items; s < b->items + b->n; s++) {
		const bool is_on_interface = s->interface[0] == '\0' || strcmp(s->interface, bfd.interface) == 0;
		if (is_on_interface && ip_addr_equal(&s->router, &bfd.router))
			s->bfd = strcmp(state, "Up") == 0 ? BFD_UP : BFD_DOWN;
	}
}

static bool has_code(const char *line)
{
	return strspn(line, "0123456789") == 4 && (line[4] == '-' || line[4] == ' ');
}

void bird_sessions_take(struct bird_sessions *b, const char *line)
{
	const char *text = line;
	bool is_last = false;
	if (bird_sessions_are_whole(b))
		return;
	if (has_code(line)) {
		b->code = (uint32_t)((line[0] - '0') * 1000 + (line[1] - '0') * 100 + (line[2] - '0') * 10 + line[3] - '0');
		text = line + 5;
		is_last = line[4] == ' ' && b->code != CODE_GREETING;
		b->n_answers += is_last;
	}
	if (b->code == CODE_GREETING)
		b->greets_as_3 = strncmp(text, "BIRD 1.", 7) != 0 && strncmp(text, "BIRD 2.", 7) != 0;
	else if (b->code == CODE_PROTOCOL && text[0] != '\0')
		begin_protocol(b, text);
	else if (b->code == CODE_DETAILS && b->is_in_session)
		take_detail(b, text);
	else if (b->code == CODE_BFD)
		take_bfd(b, text);
	if (b->is_in_session && (is_last || (b->code != CODE_PROTOCOL && b->code != CODE_DETAILS))) {
		b->n -= ip_addr_is_unspecified(&b->items[b->n - 1].router);
		b->is_in_session = false;
	}
}

bool bgp_session_is_same(const struct bgp_session *a, const struct bgp_session *b)
{
	return ip_addr_equal(&a->router, &b->router) && strcmp(a->interface, b->interface) == 0;
}

bool bgp_session_is_selected(const struct bgp_session *s, const struct vip_announcement *announced)
{
	for (uint32_t i = 0; i < announced->n_own; i++) {
		const struct advertisement *a = &announced->own[i];
		const bool is_withheld = a->n_peers > 0 && s->name[0] == '\0';
		if (a->by == ADVERTISE_BGP && !is_withheld && export_peers_select(a->peers, a->n_peers, s->name, &s->router))
			return true;
	}
	return !announced->is_by_pool;
}

bool bgp_session_carries(const struct bgp_session *s, const struct ip_addr *vip)
{
	return s->is_up && !(ip_addr_is_v4(vip) ? s->lacks_ip4 : s->lacks_ip6);
}

bool bgp_session_is_rejected(const struct bgp_session *s)
{
	return strstr(s->error, "Connection reset") != nullptr || strstr(s->error, "Connection closed") != nullptr;
}

// The last error may be long over.
bool bgp_session_is_silent(const struct bgp_session *s)
{
	const bool is_timeout = strstr(s->error, "Hold timer") != nullptr || strstr(s->error, "timed out") != nullptr;
	const bool is_connecting = fsm_state_of(s) == FSM_CONNECT || fsm_state_of(s) == FSM_ACTIVE;
	if (s->notification[0] != '\0')
		return false;
	if (fsm_state_of(s) == FSM_OPEN_SENT)
		return is_timeout || value_of(s->error, "BGP Error:") == nullptr;
	return is_connecting && (is_timeout || s->error[0] == '\0');
}

void bgp_session_keep_notification(struct bgp_session *s, const struct bgp_session *before)
{
	if (!s->is_up && s->notification[0] == '\0' && value_of(s->error, "BGP Error:") == nullptr)
		memcpy(s->notification, before->notification, sizeof s->notification);
}

// NULL: the notification does not explain why the session stays down.
static const char *advise_on_notification(const char *notification)
{
	static const struct {
		const char *name; // BIRD's
		const char *advice;
	} rows[] = {
		{ "Maximum number of prefixes", "; raise its limit or set routes.prefixes, and clear the session there" },
		{ "Bad peer AS", "; the two sides disagree on an AS number" },
		{ "Administrative shutdown", "" },
		{ "Peer de-configured", "" },
		{ "Connection rejected", "" },
		{ "Out of Resources", "" },
		{ "Bad BGP identifier", "" },
		{ "Unacceptable hold time", "" },
		{ "Required capability missing", "" },
	};
	for (size_t i = 0; i < countof(rows); i++)
		if (value_of(notification, rows[i].name) != nullptr)
			return rows[i].advice;
	return nullptr;
}

static const char *explain_ttl(const struct bgp_session *s)
{
	if (fsm_state_of(s) == FSM_OPEN_SENT)
		return "the router stops during the handshake, so it probably lacks TTL security: enable that there, or set "
			   "ttl_security to false for this peer";
	if (s->bfd == BFD_UP)
		return "BFD reaches it, but it does not answer BGP: the passwords may differ, or it lacks TTL security (then "
			   "set ttl_security to false for this peer)";
	return "the router does not answer: does it run BGP with this address, password and TTL security? If it lacks "
		   "that, set ttl_security to false for this peer";
}

// "": nothing is more likely than BIRD's own words.
static const char *guess_cause(const struct bgp_session *s)
{
	if (strstr(s->error, "No listening socket") != nullptr)
		return "another program has its TCP port: set bgp.listen_port to a free one, like 7409";
	if (fsm_state_of(s) == FSM_DOWN)
		return "BIRD has it disabled";
	if (strstr(s->error, "Bad peer AS") != nullptr)
		return "the two sides disagree on an AS number";
	if (strncmp(s->state, "Open", 4) == 0)
		return "the router stops during the handshake: TTL security may be set on one side only";
	if (bgp_session_is_rejected(s) && s->notification[0] == '\0')
		return "the router may not know this address, or have a session with another speaker there";
	if (fsm_state_of(s) == FSM_IDLE && s->error[0] == '\0')
		return "the router is not on a subnet of this node, or the link is down; a distant router needs multihop";
	if (s->bfd == BFD_UP && strstr(s->error, "refused") == nullptr)
		return "BFD reaches it, but it does not answer BGP: the passwords may differ";
	return s->bfd == BFD_DOWN ? "BFD does not reach it either" : "";
}

const char *bgp_session_explain(const struct bgp_session *s, char *buf, size_t size)
{
	const char *likely = guess_cause(s);
	const char *advice = advise_on_notification(s->notification);
	if (advice != nullptr && fsm_state_of(s) != FSM_DOWN) {
		text_format(buf, size, "the router said: %s%s", s->notification, advice);
		return buf;
	}
	if (s->suspects_ttl) {
		text_format(buf, size, "%s", explain_ttl(s));
		return buf;
	}
	const char *separator = likely[0] != '\0' ? "; " : "";
	if (s->notification[0] != '\0')
		text_format(buf, size, "the router said: %s%s%s", s->notification, separator, likely);
	else if (s->error[0] != '\0')
		text_format(buf, size, "BIRD's last error: %s%s%s", s->error, separator, likely);
	else if (likely[0] != '\0')
		text_format(buf, size, "%s", likely);
	else
		text_format(buf, size, "the router does not answer: does it run BGP with this mux's address and password?");
	return buf;
}
