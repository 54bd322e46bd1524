// The annotations ananta.io/* of a Service, and their defaults.
//
// Each number, word, flag and name in a VIP's document (common/model/fields.c) has an annotation, unless options.c
// gives a reason against it. The key is the field's path, with hyphens and without a unit of time: `probe.interval_ms`
// becomes ananta.io/probe-interval.
#pragma once

#include "common/base/text.h"
#include "common/model/fields.h"

#define KUBE_OPTION_DOMAIN "ananta.io"
#define KUBE_OPTION_TEXT_BYTES 320 // for all names of one Service
#define KUBE_SYNC_GROUP_MAX 46 // characters. The rest of the VIP's field stands for the namespace
#define KUBE_DEFAULTS_MAX 256

enum kube_option {
	KUBE_OPTION_POOL,
	KUBE_OPTION_ADDRESSES,
	KUBE_OPTION_SHARE,
	KUBE_OPTION_SHARE_WITH,
	KUBE_OPTION_IP_MODE, // 1: Proxy
	KUBE_OPTION_EGRESS, // 1: true
	KUBE_OPTION_MAX_NODES,
	KUBE_OPTION_DELIVERY, // enum kube_delivery
	KUBE_OPTION_FIELDS, // from here on, one for each row of each scope's record
	KUBE_OPTIONS = 88, // leaves room for more rows
};

// Where a node gets a Service's packets.
enum kube_delivery { KUBE_DELIVERY_DEFAULT, KUBE_DELIVERY_VIP, KUBE_DELIVERY_NODE_PORT };

// The struct that has a field. The first three belong to the whole address, and the others to one port.
enum kube_scope { KUBE_SCOPE_VIP, KUBE_SCOPE_LIMITS, KUBE_SCOPE_SNAT, KUBE_SCOPE_PORT, KUBE_SCOPE_PROBE, KUBE_SCOPES };

// What an option's text names.
enum kube_naming { KUBE_NAMES_OTHER, KUBE_NAMES_NODE, KUBE_NAMES_GROUP };

struct kube_option_row {
	const struct field *field; // NULL: it is an option of the controller itself
	const char *reason; // why the field has no annotation, or NULL
	enum kube_option option;
	enum kube_scope scope;
	enum kube_naming naming;
	bool is_annotation;
	bool takes_zero; // although the field's range begins above it
	char key[NAME_BYTES]; // "": no field of documents has this number
};

// Returns the annotation key of an option below KUBE_OPTION_FIELDS.
const char *kube_option_name(enum kube_option option);

// Builds the row that describes an option. It formats the key and searches the exceptions, so call it only for options
// that are in use.
struct kube_option_row kube_option_row(enum kube_option option);

// Returns the option for a key without its domain, or KUBE_OPTIONS if there is none. It also finds fields that have no
// annotation.
enum kube_option kube_option_lookup(const char *name);

const struct record *kube_scope_record(enum kube_scope scope);

static inline bool kube_option_has_text(const struct kube_option_row *row)
{
	return row->field != nullptr && (row->field->type == FIELD_TEXT || row->field->type == FIELD_NAME);
}

struct kube_default {
	uint64_t number;
	enum kube_option option;
	char pool[NAME_BYTES]; // "": all pools
	char text[KUBE_OPTION_TEXT_BYTES];
};

struct kube_defaults {
	uint32_t n;
	struct kube_default items[KUBE_DEFAULTS_MAX];
};

// Returns the pool's default for the option, or else the default for all pools, or NULL.
const struct kube_default *kube_defaults_lookup(const struct kube_defaults *d, const char *pool,
                                                enum kube_option option);
