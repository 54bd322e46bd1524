// The object of an event or a trouble, as a value. Messages, stored events and JSON carry it as text, whose forms are
// released. Only this module takes that text apart.
//
// The text alone does not show its kind, because "203.0.113.10" is also a valid name for a host. So the kind comes from
// the event's row in conditions/events.h, and a text that does not fit that kind is EVENT_OBJECT_NONE. Pure.
#pragma once

#include "common/model/event.h"
#include "common/model/ip_addr.h"

struct trouble;

enum event_object_kind {
	EVENT_OBJECT_NONE, // only people read it, or it cannot be decoded. It gives nobody the right to see its event
	EVENT_OBJECT_ADDRESS, // "10.1.1.11", or the endpoint "203.0.113.10 tcp 80"
	EVENT_OBJECT_NODE, // "host1": a host or a mux
	EVENT_OBJECT_QUALIFIED, // "shop/db": a tenant's group or network
	EVENT_OBJECT_ENTRY, // "entry 214" of the Raft log
	EVENT_OBJECT_VIP, // "vip " and an address or endpoint, in troubles and findings
	EVENT_OBJECT_GATEWAY, // "gateway 10.0.0.1", in troubles
};

// The fields that its kind does not use are zero.
struct event_object {
	enum event_object_kind kind;
	struct ip_addr addr;
	uint8_t protocol; // 0: it is not an endpoint
	uint16_t port;
	uint64_t entry_idx;
	char tenant[NAME_BYTES];
	char name[NAME_BYTES]; // after a long tenant it is cut, and may be empty
};

// Writes the object's text into `buf`, and returns `buf`. Only the name of an EVENT_OBJECT_QUALIFIED can be too long,
// and is then truncated.
const char *event_object_format(const struct event_object *o, char buf[NAME_BYTES]);
const char *event_object_format_addr(enum event_object_kind kind, const struct ip_addr *addr, char buf[NAME_BYTES]);
const char *event_object_format_qualified(const char *tenant, const char *name, char buf[NAME_BYTES]);

struct event_object event_object_parse(enum event_object_kind kind, const char *text);

// Decodes the object of an event. An event word that only newer programs know gives EVENT_OBJECT_NONE.
struct event_object event_object_of(const struct cluster_event *e);
struct event_object event_object_of_trouble(const struct trouble *t);

// Decodes the object of an event for decisions that change the replicated state, on which the managers of all releases
// must agree. Only the text counts: the object is an address if the text begins with one. Names are exempt from
// that rule, except in the replay of old logs.
struct event_object event_object_of_replicated(const struct cluster_event *e, uint32_t schema);

static inline bool event_object_is_name(const struct event_object *o)
{
	return o->kind == EVENT_OBJECT_NODE || o->kind == EVENT_OBJECT_QUALIFIED;
}
