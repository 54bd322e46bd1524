#include "common/model/event_object.h"

#include <stdcountof.h>
#include <string.h>

#include "common/model/conditions/conditions.h"
#include "common/model/stored_causes.h"
#include "common/model/replay/old_schemas.h"
#include "common/model/trouble.h"
#include "common/model/vip.h"

static const char *prefix_of(enum event_object_kind kind)
{
	switch (kind) {
	case EVENT_OBJECT_ENTRY: return "entry ";
	case EVENT_OBJECT_VIP: return "vip ";
	case EVENT_OBJECT_GATEWAY: return "gateway ";
	case EVENT_OBJECT_NONE:
	case EVENT_OBJECT_ADDRESS:
	case EVENT_OBJECT_NODE:
	case EVENT_OBJECT_QUALIFIED: break;
	}
	return "";
}

const char *event_object_format(const struct event_object *o, char buf[NAME_BYTES])
{
	char rest[NAME_BYTES] = "";
	switch (o->kind) {
	case EVENT_OBJECT_NONE: break;
	case EVENT_OBJECT_NODE: text_copy(rest, sizeof rest, o->name); break;
	case EVENT_OBJECT_QUALIFIED: event_object_format_qualified(o->tenant, o->name, rest); break;
	case EVENT_OBJECT_ENTRY: text_format(rest, sizeof rest, "%llu", (unsigned long long)o->entry_idx); break;
	case EVENT_OBJECT_ADDRESS:
	case EVENT_OBJECT_VIP:
	case EVENT_OBJECT_GATEWAY:
		if (o->protocol != 0)
			endpoint_key_format(&o->addr, o->protocol, o->port, rest);
		else
			ip_addr_format(&o->addr, rest);
	}
	text_format(buf, NAME_BYTES, "%s%s", prefix_of(o->kind), rest);
	return buf;
}

const char *event_object_format_addr(enum event_object_kind kind, const struct ip_addr *addr, char buf[NAME_BYTES])
{
	return event_object_format(&(struct event_object){ .kind = kind, .addr = *addr }, buf);
}

const char *event_object_format_qualified(const char *tenant, const char *name, char buf[NAME_BYTES])
{
	text_format(buf, NAME_BYTES, "%s/%s", tenant, name);
	return buf;
}

// A text that fills the field may have lost its name and its slash, but the tenant always fits.
static bool parse_qualified(const char *text, struct event_object *o)
{
	const size_t n = strcspn(text, "/");
	const char *name = text[n] == '/' ? text + n + 1 : "";
	if (strlen(text) >= NAME_BYTES)
		return false;
	memcpy(o->tenant, text, n);
	text_copy(o->name, sizeof o->name, name);
	const bool has_lost_name = name[0] == '\0' && strlen(text) == NAME_BYTES - 1;
	return text_is_name(o->tenant) && (text_is_name(name) || has_lost_name);
}

// `text` is the part after the prefix.
static bool parse_fields(const char *text, struct event_object *o)
{
	switch (o->kind) {
	case EVENT_OBJECT_NONE: break;
	case EVENT_OBJECT_NODE: return text_is_name(text) && text_copy(o->name, sizeof o->name, text);
	case EVENT_OBJECT_QUALIFIED: return parse_qualified(text, o);
	case EVENT_OBJECT_ENTRY: return text_parse_u64(text, 0, UINT64_MAX, &o->entry_idx);
	case EVENT_OBJECT_ADDRESS:
	case EVENT_OBJECT_VIP:
	case EVENT_OBJECT_GATEWAY:
		return ip_addr_parse(text, &o->addr, nullptr) == 0 ||
		       endpoint_key_parse(text, &o->addr, &o->protocol, &o->port) == 0;
	}
	return false;
}

struct event_object event_object_parse(enum event_object_kind kind, const char *text)
{
	struct event_object o = { .kind = kind };
	const size_t n = strlen(prefix_of(kind));
	if (strncmp(text, prefix_of(kind), n) != 0 || !parse_fields(text + n, &o))
		return (struct event_object){ .kind = EVENT_OBJECT_NONE };
	return o;
}

#define EVENT(name, word, kind, ...) { word, EVENT_OBJECT_##kind },
#define TROUBLE(name, word, ...) { word, EVENT_OBJECT_NODE }, { word TROUBLE_OVER, EVENT_OBJECT_NODE },

struct event_object event_object_of(const struct cluster_event *e)
{
	static const struct {
		const char *word;
		enum event_object_kind kind;
	} rows[] = { STATE_EVENTS(EVENT) LEADER_EVENTS(EVENT) AUDIT_EVENTS(EVENT) FAULTS(ENUM_NOTHING, TROUBLE) };
	for (size_t i = 0; i < countof(rows); i++)
		if (strcmp(rows[i].word, e->what) == 0)
			return event_object_parse(rows[i].kind, e->object);
	return (struct event_object){ .kind = EVENT_OBJECT_NONE };
}

struct event_object event_object_of_trouble(const struct trouble *t)
{
	enum event_object_kind kind = EVENT_OBJECT_NONE;
	if (trouble_is(t, TROUBLE_VIP_CONFLICT) || trouble_is(t, TROUBLE_VIP_OVERLAP))
		kind = EVENT_OBJECT_VIP;
	else if (trouble_is(t, TROUBLE_NO_GATEWAY))
		kind = EVENT_OBJECT_GATEWAY;
	else if (trouble_is(t, TROUBLE_SNAT_EXHAUSTED))
		kind = EVENT_OBJECT_ADDRESS;
	return event_object_parse(kind, t->object);
}

struct event_object event_object_of_replicated(const struct cluster_event *e, uint32_t schema)
{
	struct event_object o = event_object_of(e);
	if (!schema_replays_before(schema, SCHEMA_EVENT_NAMES) && event_object_is_name(&o))
		return o;
	o = (struct event_object){ .kind = EVENT_OBJECT_NONE };
	if (cause_read_leading_addr(e->object, &o.addr))
		o.kind = EVENT_OBJECT_ADDRESS;
	return o;
}
