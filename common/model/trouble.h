// What a mux or an agent knows to be wrong with itself, until it is over: a neighbor that does not answer, a BGP session that is down, an address
// that another machine has, too.
//
// Its control thread keeps the list, by common/io/node/node_troubles.h. The leader makes an event of each that begins
// (its word is `what`) and of each that ends (`what`-over); `mux show`, `host show`, `status` and the metrics have
// those that last.
// Pure. The list is bounded: one that is full takes no more, so a trouble that lasts is noted again and again (each time that its cause is
// looked at), and finds its place when another has ended.
#pragma once

#include <stdarg.h>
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

// Adds a trouble to the list, or updates its cause. Returns true if the list has changed.
bool trouble_begin(struct troubles *t, uint64_t now_ms, enum trouble_type type, const char *object,
                   const char *cause_format, ...) __attribute__((format(printf, 5, 6)));
bool trouble_vbegin(struct troubles *t, uint64_t now_ms, enum trouble_type type, const char *object,
                    const char *cause_format, va_list args) __attribute__((format(printf, 5, 0)));

// Removes a trouble from the list. Returns true if it was there.
bool trouble_end(struct troubles *t, enum trouble_type type, const char *object);

bool trouble_is(const struct trouble *t, enum trouble_type type);

// Returns the trouble of this type and object, or NULL.
const struct trouble *trouble_lookup(const struct trouble *items, uint32_t n, enum trouble_type type,
                                     const char *object);
// Returns the trouble with this word and object, or NULL. It also finds the troubles of newer programs.
const struct trouble *trouble_lookup_word(const struct trouble *items, uint32_t n, const char *what,
                                          const char *object);

// Writes the object of the troubles gateway-unused and gateway-drained. `name` is the gateway's address, or what stands
// for it on an unnumbered link.
void trouble_name_gateway(bool is_ip6, const char *name, char ret_object[NAME_BYTES]);
// Returns true if the troubles say that the gateway of this name is drained, and that others are used instead.
bool trouble_has_drained(const struct trouble *items, uint32_t n, const char *name);

// Returns the event for the beginning of a trouble. The event's object is the node, so the trouble's object goes before
// the cause, as in "[router 10.0.0.1] ".
struct cluster_event trouble_make_begin_event(const struct trouble *t, const char *node);
// Returns the event for the end of a trouble, with the trouble's object and duration as its cause.
struct cluster_event trouble_make_end_event(const struct trouble *t, const char *node, uint64_t lasted_ms);

// Reads from an event the trouble's word and object, and whether it has ended. Returns false if the event is not about
// a trouble.
bool trouble_read_event(const struct cluster_event *e, struct trouble *ret_trouble, bool *ret_is_over);
