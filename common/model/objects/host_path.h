// The state of the path that tenants' packets take to a host, as a mux's probes found it (mux/core/health). Outer
// headers of IPv4 and of IPv6 may take different paths, so each family has a state of its own.
//
// A leader that wants reports asks each mux, at first without naming a host.
// The mux's first report on a connection holds every host of which it knows something (those that do not fit follow in further
// reports); from then on it reports what has changed, and each host that the leader asks about, as soon as it knows.
// A mux that was never asked reports nothing.
//
// If the leader takes ranges, the mux does not list the hosts that it reaches. A report then covers a range of names,
// and lists only the exceptions in that range. One range covers all hosts, unless the mux is still sending its first
// probes, or the exceptions do not fit. Changes and answers are reported as above.
#pragma once

#include <stdint.h>

#include "common/base/error.h"
#include "common/base/text.h"

#define PATHS_PER_REPORT 2000 // a mux puts no more into one, so that it fits into a message

#define PATHS_SHOWN_MAX 32 // that a mux names when it is asked

enum path_state : uint8_t {
	PATH_UNKNOWN, // no probe has an outcome yet, or none can be sent: the host or the mux has no address of this family
	PATH_REACHED,
	PATH_SMALL_ONLY, // small packets arrive, those of full size do not
	PATH_SILENT, // no probe was answered
	PATH_HOST_ONLY, // the host answers at its own address, but not what is sent to its DIPs
	PATH_STATES, // so many
};

// Returns the state's word, such as "reached" or "small-only".
const char *path_state_name(enum path_state state);

enum { PATH_IP4, PATH_IP6, PATH_FAMILIES };

// The address families of a mux or a host are a set of these bits. They are sent in reports.
enum {
	PATH_HAS_IP4 = 1 << PATH_IP4,
	PATH_HAS_IP6 = 1 << PATH_IP6,
	PATH_SPARE_IP6 = 4, // IPv6 is not probed if both the mux and the host have this bit
	PATH_FAMILY_SETS = 8,
};

// Returns the families over which a mux probes a host, as PATH_HAS_IP4 and PATH_HAS_IP6.
static inline uint32_t path_families_probed(uint32_t of_mux, uint32_t of_host)
{
	const uint32_t shared = of_mux & of_host;
	return shared & ((shared & PATH_SPARE_IP6) != 0 ? PATH_HAS_IP4 : PATH_HAS_IP4 | PATH_HAS_IP6);
}

struct node_info;

// Returns the families in which a host answers probes.
uint32_t path_families_of_host(const struct node_info *host);

// The hosts that a mux reaches over all families that it probes, except for those that its reports list. A range begins
// where the previous one on the connection has ended.
struct path_range {
	uint32_t families; // of the mux; 0: there is no range
	char end[NAME_BYTES]; // the first name beyond the range; "": it has no end
};

struct host_path {
	char host[NAME_BYTES];
	enum path_state ip4;
	enum path_state ip6;
	uint32_t
		full_bytes; // where one of them is broken: how long the largest probes are, outer header included; 0: not known
};

// Returns true if only the IPv6 path is broken. Its state then matters to an operator, and otherwise that of IPv4 does.
static inline bool host_path_is_about_ip6(const struct host_path *p)
{
	return p->ip4 <= PATH_REACHED && p->ip6 > PATH_REACHED;
}

// In a PATH_ASK only the names count.
struct path_list {
	uint32_t n;
	uint32_t capacity;
	struct host_path *items;
};

void path_list_fini(struct path_list *list);
// Appends a copy of `path` to the list. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int path_list_append(struct path_list *list, const struct host_path *path);

// Returns true if no tenant packets arrive over a path in this state, whether or not the host itself answers.
static inline bool path_state_is_failing(enum path_state state)
{
	return state == PATH_SILENT || state == PATH_HOST_ONLY;
}

// Returns true if at least small tenant packets reach the host, over IPv4 or IPv6.
static inline bool host_path_is_reached(const struct host_path *p)
{
	return p->ip4 == PATH_REACHED || p->ip4 == PATH_SMALL_ONLY || p->ip6 == PATH_REACHED || p->ip6 == PATH_SMALL_ONLY;
}

// Returns true if only small packets reach the host, and full-size ones are lost, over IPv4 or IPv6.
static inline bool host_path_loses_large(const struct host_path *p)
{
	return p->ip4 == PATH_SMALL_ONLY || p->ip6 == PATH_SMALL_ONLY;
}

// What all muxes say of a host, as the leader has it.
struct path_sum {
	uint32_t n_reaching; // muxes
	uint32_t n_small_only; // of them: packets of full size do not arrive, at least in one family
	uint32_t n_failing; // none of their packets arrives, in either family
};
