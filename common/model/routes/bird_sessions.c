#include "common/model/routes/bird_sessions.h"

#include <string.h>

#include "common/base/text.h"

enum { CODE_GREETING = 1, CODE_PROTOCOL = 1002, CODE_DETAILS = 1006, CODE_BFD = 1020 };

void bird_sessions_begin(struct bird_sessions *b)
{
	*b = (struct bird_sessions){ 0 };
}

// The next word, cut to buf. Returns what is behind it.
static const char *take_word(const char *at, char *buf, size_t size)
{
	at += strspn(at, " \t");
	size_t n = strcspn(at, " \t\r");
	(void)text_format(buf, size, "%.*s", (int)(n < size ? n : size - 1), at);
	return at + n;
}

static bool take_addr(const char *text, struct ip_addr *ret_addr)
{
	char word[IP_ADDR_TEXT_BYTES + 16];
	(void)take_word(text, word, sizeof word);
	word[strcspn(word, "%")] = '\0'; // a link-local one names its interface
	return ip_addr_parse(word, ret_addr, NULL) == 0;
}

// What stands behind "Name:"; NULL: the line is another one.
static const char *value_of(const char *line, const char *name)
{
	size_t n = strlen(name);
	line += strspn(line, " \t");
	if (strncmp(line, name, n) != 0)
		return NULL;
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
	if (b->is_in_session)
		b->items[b->n++] = (struct bgp_session){ 0 };
}

static void take_detail(struct bgp_session *s, const char *text)
{
	const char *value;
	if ((value = value_of(text, "Neighbor address:")) != NULL)
		(void)take_addr(value, &s->router);
	else if ((value = value_of(text, "BGP state:")) != NULL)
		(void)take_word(value, s->state, sizeof s->state);
	else if ((value = value_of(text, "Last error:")) != NULL)
		(void)text_format(s->error, sizeof s->error, "%s", value);
	s->is_up = strcmp(s->state, "Established") == 0;
}

// "10.9.0.1  veb  Up  09:11:36.013  0.100  0.300"
static void take_bfd(struct bird_sessions *b, const char *text)
{
	char state[8];
	struct ip_addr router;
	if (!take_addr(text, &router))
		return;
	const char *rest = take_word(text, state, sizeof state);
	(void)take_word(take_word(rest, state, sizeof state), state, sizeof state);
	for (uint32_t i = 0; i < b->n; i++)
		if (ip_addr_equal(&b->items[i].router, &router))
			b->items[i].bfd = strcmp(state, "Up") == 0 ? BFD_UP : BFD_DOWN;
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
	if (b->code == CODE_PROTOCOL && text[0] != '\0')
		begin_protocol(b, text);
	else if (b->code == CODE_DETAILS && b->is_in_session)
		take_detail(&b->items[b->n - 1], text);
	else if (b->code == CODE_BFD)
		take_bfd(b, text);
	if (b->is_in_session && (is_last || (b->code != CODE_PROTOCOL && b->code != CODE_DETAILS))) {
		b->n -= ip_addr_is_unspecified(&b->items[b->n - 1].router);
		b->is_in_session = false;
	}
}

const char *bgp_session_explain(const struct bgp_session *s, char *buf, size_t size)
{
	const bool is_opening = strncmp(s->state, "Open", 4) == 0;
	const char *likely = "";
	if (strcmp(s->state, "Down") == 0)
		likely = "BIRD has it disabled";
	else if (strstr(s->error, "Bad peer AS") != NULL)
		likely = "the two sides disagree on an AS number";
	else if (is_opening)
		likely = "the router stops during the handshake: TTL security may be set on one side only";
	else if (s->bfd == BFD_UP && strstr(s->error, "refused") == NULL)
		likely = "BFD reaches it, but it does not answer BGP: the passwords may differ";
	else if (s->bfd == BFD_DOWN)
		likely = "BFD does not reach it either";
	(void)text_format(buf, size, "%s%s%s%s", s->error[0] != '\0' ? "BIRD's last error: " : "", s->error,
	                  s->error[0] != '\0' && likely[0] != '\0' ? "; " : "", likely);
	if (buf[0] == '\0')
		(void)text_format(buf, size,
		                  "the router does not answer: does it run BGP with this mux's address and password?");
	return buf;
}
