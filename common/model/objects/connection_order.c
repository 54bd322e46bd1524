#include "common/model/objects/connection_order.h"

#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

// ---- states ----

static const char remembered_state[] = "remembered";
static const char *const closed_states[] = { "closed", "reset", "reset_in", "refused", "forbidden" };
static const char *const other_words[] = {
	"open",           "remembered",      "established", "syn",     "syn_ack",  "syn_out",     "syn_ack_in",
	"unconfirmed_in", "unconfirmed_out", "fin_in",      "fin_out", "disputed", "asked",       "udp",
	"udp_in",         "udp_doubted",     "udp_lost",    "query",   "answered", "query_again", "icmp",
	"pinged",
};

static bool is_among(const char *word, const char *const *words, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (strcmp(word, words[i]) == 0)
			return true;
	return false;
}

bool connection_state_is_known(const char *word)
{
	return is_among(word, closed_states, countof(closed_states)) || is_among(word, other_words, countof(other_words));
}

enum connection_phase connection_phase_of(const char *state)
{
	if (strcmp(state, remembered_state) == 0)
		return CONNECTION_REMEMBERED;
	return is_among(state, closed_states, countof(closed_states)) ? CONNECTION_CLOSED : CONNECTION_OPEN;
}

bool connection_state_matches(const char *word, const char *state)
{
	if (strcmp(word, "open") == 0)
		return connection_phase_of(state) == CONNECTION_OPEN;
	if (strcmp(word, "closed") == 0)
		return connection_phase_of(state) == CONNECTION_CLOSED;
	return word[0] == '\0' || strcmp(word, state) == 0;
}

// ---- the order ----

static char *put_hex(char *at, const uint8_t *bytes, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		*at++ = "0123456789abcdef"[bytes[i] >> 4];
		*at++ = "0123456789abcdef"[bytes[i] & 15];
	}
	return at;
}

const char *connection_format_key(const struct listed_connection *c, char buf[CONNECTION_KEY_BYTES])
{
	const struct connection_end *const ends[] = { &c->vip, &c->dip, &c->remote };
	char *at = put_hex(buf, (uint8_t[]){ c->phase }, 1);
	for (size_t i = 0; i < countof(ends); i++) {
		at = put_hex(at, ends[i]->addr.bytes, sizeof ends[i]->addr.bytes);
		at = put_hex(at, (uint8_t[]){ (uint8_t)(ends[i]->port >> 8), (uint8_t)ends[i]->port }, 2);
	}
	*put_hex(at, (uint8_t[]){ c->protocol, c->direction }, 2) = '\0';
	return buf;
}

static int compare_ends(const struct connection_end *a, const struct connection_end *b)
{
	const int order = ip_addr_compare(&a->addr, &b->addr);
	return order != 0 ? order : a->port - b->port;
}

static int compare_connections(const void *x, const void *y)
{
	const struct listed_connection *a = x;
	const struct listed_connection *b = y;
	int order = (int)a->phase - (int)b->phase;
	if (order == 0)
		order = compare_ends(&a->vip, &b->vip);
	if (order == 0)
		order = compare_ends(&a->dip, &b->dip);
	if (order == 0)
		order = compare_ends(&a->remote, &b->remote);
	if (order == 0)
		order = a->protocol - b->protocol;
	return order != 0 ? order : a->direction - b->direction;
}

// ---- pages ----

static uint32_t grow_heap(struct connections_reply *page, const struct listed_connection *c)
{
	uint32_t at = page->n_items++;
	for (; at > 0 && compare_connections(&page->items[(at - 1) / 2], c) < 0; at = (at - 1) / 2)
		page->items[at] = page->items[(at - 1) / 2];
	return at;
}

static uint32_t replace_top(struct connections_reply *page, const struct listed_connection *c)
{
	uint32_t at = 0;
	for (uint32_t child = 1; child < page->n_items; child = 2 * at + 1) {
		if (child + 1 < page->n_items && compare_connections(&page->items[child + 1], &page->items[child]) > 0)
			child++;
		if (compare_connections(&page->items[child], c) <= 0)
			break;
		page->items[at] = page->items[child];
		at = child;
	}
	return at;
}

struct listed_connection *connection_page_offer(struct connections_reply *page,
                                                const struct connections_request *request,
                                                const struct listed_connection *c)
{
	char key[CONNECTION_KEY_BYTES];
	if (request->after[0] != '\0' || request->before[0] != '\0')
		connection_format_key(c, key);
	if (request->after[0] != '\0' && strcmp(key, request->after) <= 0)
		return nullptr;
	const bool is_late = request->before[0] != '\0' && strcmp(key, request->before) >= 0;
	const bool is_full = page->n_items == request->limit;
	page->n_left_out += is_late || is_full;
	if (is_late || (is_full && (request->limit == 0 || compare_connections(c, &page->items[0]) >= 0)))
		return nullptr;
	const uint32_t at = is_full ? replace_top(page, c) : grow_heap(page, c);
	page->items[at] = *c;
	return &page->items[at];
}

void connection_page_sort(struct connections_reply *page)
{
	qsort(page->items, page->n_items, sizeof *page->items, compare_connections);
}
