// A query for some objects of the state: a kind, a selector, and the related objects to send with each one. The answer
// comes in pages, in the order of keys. manager/core/queries/query_answer.h makes them; docs/internals/queries.md has
// the rules.
#pragma once

#include "common/model/objects/object.h"

#define QUERY_ADDRS_MAX 4096 // of one request
#define QUERY_DIPS_MAX 128 // of a QUERY_DIP

enum query_selector {
	QUERY_ALL,
	QUERY_KEY, // `addrs` or `name`. An address also finds the VIP whose prefix has it, and the DIP whose via it is
	QUERY_PREFIX, // the key, as text, begins with `name`
	QUERY_TENANT, // the VIPs, groups or DIPs of the tenant `name`
	QUERY_DIP, // the VIPs that hold any of `addrs`, or the records of their former VMs
	QUERY_HOST, // the DIPs that involve the host `name` (dip_info_involves)
	QUERY_VM, // the attached DIPs of VMs called `name`
	QUERY_GROUP, // the DIPs that are members of the group addrs[0]
	QUERY_OUTSIDE, // the host that has addrs[0] as its outside address, or as its own
	QUERY_TROUBLE, // the VIPs that are not healthy (vip_is_healthy), among `addrs` if there are any
	QUERY_NAMED, // the VIPs or rests that have a vip_name_id among `addrs`. That is a hash, so the reader compares the names
	QUERY_OWNER, // the VIPs of the owner `name`
	QUERY_POOL, // the VIPs that name the pool `name`, or its rests
	QUERY_MOVING, // the DIPs in which several hosts have a part
	QUERY_NETWORK, // the VIPs of the network addrs[0], or its members, attached and stopped
	// The networks that have changed after `since_version`, or whose members or private VIPs have. ERR_NOT_FOUND: the
	// leader no longer knows. A resolver names itself in `addrs`, which shows that it runs.
	QUERY_CHANGED,
};

// Networks have QUERY_TENANT, too. QUERY_KEY also finds the network whose block holds an address, and QUERY_NAMED those
// that have a network_id("", name) among `addrs`. QUERY_TROUBLE finds those that depend on a VM that is down, with the
// VMs that they depend on.

// An object's marks always come with it. An OBJECT_HOST_GONE comes with its host, and with one DIP that has lost its route by it.
enum {
	WITH_HISTORY = 1, // of a VIP
	WITH_DIPS = 2,
	WITH_POLICY = 4, // of a DIP, also of one that comes with a VIP
	WITH_GROUPS = 8,
	WITH_HOST = 16,
	WITH_NETWORK = 32, // of a DIP or VIP; leaders that know no networks ignore it
	WITH_STOPPED = 64, // QUERY_VM also finds stopped VMs
	// The page says how full prefixes are: those of the host `name`, or else some of the site's that are nearly full.
	WITH_PREFIXES = 128,
};

// The key at which a page begins. All 0: at the first one.
struct query_cursor {
	struct ip_addr addr;
	char name[NAME_BYTES];
};

#define QUERY_SELECTOR_BYTES 512

// Narrows what the selector finds. An empty member lets everything pass.
struct query_filter {
	// A part of the object's name or address, in any case (manager/core/queries/query_filter.h).
	char text[VIP_NAME_BYTES];
	// Of VIPs:
	char tenant[NAME_BYTES];
	char owner[NAME_BYTES];
	char pool[NAME_BYTES];
	char labels[QUERY_SELECTOR_BYTES]; // for selector_parse
	bool is_impaired; // its grade is not GRADE_WHOLE
	// Of DIPs:
	bool has_block; // of its host's outside address
};

struct query {
	uint32_t
		kind; // enum object_kind. The cluster, its settings and its keys come with each page, and alone for OBJECT_CLUSTER
	uint32_t by; // enum query_selector
	uint32_t with;
	uint32_t limit; // so many objects of the kind are enough; 0: all
	uint32_t n_addrs;
	struct ip_addr *addrs; // a message owns them; elsewhere they are borrowed
	char name[NAME_BYTES];
	struct query_cursor from;
	struct query_filter filter;
	uint64_t since_version; // of QUERY_CHANGED
	uint32_t max_pages; // the client stops after so many, as it does at the limit; 0: any number. It is not sent
};

struct query_totals {
	bool is_known; // false for a reader who sees only some of the DIPs
	uint32_t n_vips;
	uint32_t n_attached;
	uint32_t n_stopped;
	bool judges_traffic; // always set, since the clients of 0.7.0 read it
};

#define QUERY_PREFIXES_MAX 8

// How full a prefix is from which a host's plain VMs get their addresses.
struct prefix_usage {
	char host[NAME_BYTES];
	struct ip_prefix prefix;
	uint64_t n_addrs; // that can be given out
	uint64_t n_used;
};

struct query_page {
	bool is_selected; // always set, since the clients of 0.7.0 read it
	bool has_next;
	struct query_cursor next;
	uint32_t n_found; // objects of the kind
	struct query_totals totals; // of the cluster; only for QUERY_TROUBLE
	uint64_t found_version; // of the page's last VIP or group, as a command expects it (struct vip_expect)
	uint32_t silent_resolvers; // a bit for each of networks.resolvers that has stopped asking; only for networks
	// For the rests of one name in any tenant: a VIP that had this name recently (former_vip_find).
	struct ip_addr former_vip;
	uint32_t n_prefixes;
	struct prefix_usage prefixes[QUERY_PREFIXES_MAX];
};

static inline struct query query_all(enum object_kind kind, uint32_t with)
{
	return (struct query){ .kind = kind, .with = with };
}

static inline struct query query_addr(enum object_kind kind, enum query_selector by, const struct ip_addr *addr,
                                      uint32_t with)
{
	return (
		struct query){ .kind = kind, .by = by, .with = with, .n_addrs = 1, .addrs = (struct ip_addr *)(uintptr_t)addr };
}

// Returns a query that selects by name. A text that cannot be a name or a part of an address finds nothing.
static inline struct query query_name(enum object_kind kind, enum query_selector by, const char *name, uint32_t with)
{
	struct query q = { .kind = kind, .by = by, .with = with };
	const char *end = name;
	while (*end > ' ' && *end <= '~')
		end++;
	if (*end != '\0' || !text_copy(q.name, sizeof q.name, name))
		text_copy(q.name, sizeof q.name, "?");
	return q;
}
