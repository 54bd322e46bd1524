// What a mux or an agent knows to be wrong with itself, until it is over: a neighbor that does not answer, a BGP session that is down, an address
// that another machine has, too.
//
// Its control thread keeps the list, by common/io/node/node_troubles.h. The leader makes an event of each that begins (its word is `what`)
// and of each that ends (`what`-over); `mux show`, `host show`, `status` and the metrics have those that last.
// Pure. The list is bounded: one that is full takes no more, so a trouble that lasts is noted again and again (each time that its cause is
// looked at), and finds its place when another has ended.
#pragma once

#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/base/error.h"
#include "common/model/event.h"

#define TROUBLES_MAX 32
#define TROUBLE_OVER "-over"
#define TROUBLE_WHAT_BYTES (EVENT_WHAT_BYTES - sizeof TROUBLE_OVER + 1)

enum trouble_type; // conditions/conditions.h

struct trouble {
	char what[TROUBLE_WHAT_BYTES]; // a word of docs/reference/events.md: "no-gateway"
	char object[NAME_BYTES]; // what of the node it is about: "router 10.0.0.1"; never ""
	char cause[EVENT_CAUSE_BYTES]; // the facts, in a sentence; without counts, each of which would be a change
	uint64_t since_ms; // 1970, by the node's clock
};

struct troubles {
	uint32_t n;
	struct trouble items[TROUBLES_MAX]; // the oldest first
};

// True: the list has changed. It is there from now on, or its cause is another one now.
bool trouble_begin(struct troubles *t, uint64_t now_ms, enum trouble_type type, const char *object,
                   const char *cause_format, ...) __attribute__((format(printf, 5, 6)));
bool trouble_vbegin(struct troubles *t, uint64_t now_ms, enum trouble_type type, const char *object,
                    const char *cause_format, va_list args) __attribute__((format(printf, 5, 0)));

// True: the list has changed. It was there, and is no more.
bool trouble_end(struct troubles *t, enum trouble_type type, const char *object);

bool trouble_is(const struct trouble *t, enum trouble_type type);

// NULL: there is none such. The second also finds the troubles of newer programs.
const struct trouble *trouble_lookup(const struct trouble *items, uint32_t n, enum trouble_type type,
                                     const char *object);
const struct trouble *trouble_lookup_word(const struct trouble *items, uint32_t n, const char *what,
                                          const char *object);

// The same trouble in events, whose object is the node: "[router 10.0.0.1] " goes before the cause.
struct cluster_event trouble_make_begin_event(const struct trouble *t, const char *node);
struct cluster_event trouble_make_end_event(const struct trouble *t, const char *node, uint64_t lasted_ms);

// What an event says of a trouble: its word and its object, and whether it has ended. False: it is about something else.
bool trouble_read_event(const struct cluster_event *e, struct trouble *ret_trouble, bool *ret_is_over);
