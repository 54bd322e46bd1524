// Topics: sets of objects that hosts follow, each with the record of its recent changes. audiences.h says which topics there are.
//
// All topics share one ring of entries, in which each entry points to the previous one of its topic. So the changes of one topic are found
// without a look at the others, and a topic still knows the version of its last change when the entry has left the ring.
//
// All 0 is empty. A topic lives while something refers to it. Out of memory: `code` is set and stays, and only topics_fini is of use.
// Threads: one owner. Memory: about 200 bytes a topic, 70 for each topic that a host follows, and 4.5 MB for a full ring.
#pragma once

#include "common/model/objects/object.h"
#include "manager/core/state/addr_list.h"

#define TOPICS_LOG_CAPACITY 32768 // a power of two
#define TOPICS_LOG_AGE_S 3600 // an agent that was away for longer, and has missed something, gets a snapshot

enum topic_kind {
	// Agents follow these two without an interest.
	TOPIC_CLUSTER,
	TOPIC_UNCOVERED,
	TOPIC_ADDRESSES4,
	TOPIC_ADDRESSES6,
	TOPIC_FASTPATH_VMS,
	// There is one of each kind above, and many of each below.
	TOPIC_HOST,
	TOPIC_NODE,
	TOPIC_TENANT,
	TOPIC_VIP,
};

#define TOPICS_SINGLE TOPIC_HOST

struct topic_id {
	enum topic_kind kind;
	union {
		char name[NAME_BYTES];
		struct ip_addr vip;
	};
};

// A host follows a topic.
struct interest {
	struct topic *host;
	struct topic *topic;
	uint64_t since_version;
	uint32_t follower_idx; // in topic->followers
	uint32_t n_refs;
};

struct interest_list {
	uint32_t n;
	uint32_t capacity;
	struct interest **items;
};

struct entry_ref {
	uint64_t version;
	uint64_t seq; // from 1; 0: what changed up to this version is not recorded
};

struct topic {
	struct entry_ref last;
	struct topic_id id;
	uint32_t n_refs;
	struct topic *next; // of the same bucket
	struct interest_list followers;
	struct interest_list follows; // of a host; sorted by the topics' pointers
	// Of a host or VIP, for audiences.c:
	struct interest_list causes; // the interests that it gives rise to, with a reference each
	struct addr_list vias; // of a VIP: its servers whose via or locator its followers need; sorted
	bool is_fastpath_peer;
	bool is_stale; // these three are to be worked out anew
	struct topic *next_stale;
};

enum entry_kind {
	ENTRY_OBJECT, // the object changed, or entered or left the topic
	ENTRY_VERSION, // only the version has changed; of a host: it follows a further topic
	ENTRY_LEFT, // of a host: it no longer follows a topic
	ENTRY_RESET, // followers need a snapshot
};

struct topic_entry {
	struct topic *topic;
	uint64_t version;
	uint32_t n_followers; // of the topic, then
	uint32_t time_s;
	struct entry_ref previous; // of the same topic
	enum entry_kind kind;
	union {
		struct object_key key;
		struct {
			struct topic *topic;
			uint64_t since_version;
		} left;
	};
};

struct topics {
	int code;
	uint64_t version; // that new entries and interests get
	uint64_t first_version; // at which the record begins: no entries are made for it
	uint64_t dropped_version; // of the last entry that has left the ring, or first_version
	uint32_t n;
	uint32_t n_buckets; // a power of two, or 0
	struct topic **buckets;
	uint64_t last_seq;
	uint32_t now_s; // that new entries get
	uint32_t n_entries;
	uint32_t capacity;
	struct topic_entry *entries;
};

void topics_fini(struct topics *x);

struct topic_id topic_id_of_name(enum topic_kind kind, const char *name);
struct topic_id topic_id_of_vip(const struct ip_addr *vip);

struct topic *topics_lookup(const struct topics *x, struct topic_id id);

// Returns the topic with a new reference, and creates the topic if necessary. Returns NULL if out of memory, which the
// functions that change topics accept.
struct topic *topics_ref(struct topics *x, struct topic_id id);
void topics_unref(struct topics *x, struct topic *t);

// Appends an entry for the topic to the ring, unless it would repeat the topic's last entry of this version. `key` is
// the object of an ENTRY_OBJECT, and NULL for other kinds.
void topics_append(struct topics *x, struct topic *t, enum entry_kind kind, const struct object_key *key);

// Drops the entries that are too old, and with them the topics of objects that no longer exist. Call it before each
// command.
void topics_expire(struct topics *x, uint64_t now_ms);

// Returns the entry with this seq, or NULL if it is not in the ring.
const struct topic_entry *topics_entry(const struct topics *x, uint64_t seq);

// Lets the host follow the topic, at least until `causes` is released.
void topics_follow(struct topics *x, struct topic *host, struct topic *t, struct interest_list *causes);
// Drops the references that topics_follow has put into `causes`, and empties the list.
void topics_release(struct topics *x, struct interest_list *causes);

// Returns true if the host follows topic `t`. Either argument may be NULL.
bool topic_is_followed(const struct topic *t, const struct topic *host);

static inline bool topic_is_for_all(const struct topic *t)
{
	return t->id.kind <= TOPIC_UNCOVERED;
}
