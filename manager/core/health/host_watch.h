// Which hosts are gone: the leader's clockwork for OBJECT_HOST_GONE marks.
//
//                     .---------- subscribed ----------.
//                     v                                |
//     joins --> CONNECTED -- closed --> AWAY --------->|  host_gone_ms after the disconnect: to be marked
//                     ^                                |
//     begin --> EXPECTED ---- subscribed --------------+  host_gone_ms + HOST_WATCH_EXPECT_MS after the beginning
//                                                      |
//               DEFERRED (looked at again after 50 ms) +  others have fallen silent, too
//               PROPOSED (looked at again after 1 s) --+  a mark was proposed; is it in the state?
//               MARKED (looked at again after 10 s) ---'  it is in the state already, perhaps from an earlier leader
//
// Who else has lost the host (enum host_silence in common/model/objects/object.h), muxes say:
//
//   muxes reach it           REACHED: only its way to the managers is cut. Its connections go on
//   none reaches it          SILENT
//   and that for so long     DEAD, settings.host_dead_s after anybody last heard of it: agents let VMs reset its connections
//   none has said anything   SILENT when it is marked, then as before, never DEAD
//
// So where no mux can say it (there may be none) a host counts as silent at once: a dead host is far more frequent
// than one that only managers have lost, and of the latter no more is lost than UDP flows whose bucket has another owner. To be taken for
// dead would cost its TCP connections, too; nobody has seen that they are lost. Muxes are asked when an agent is disconnected, which
// is before its mark is due, and again as long as the host is marked: until they answer, what they said before does not count.
// A host that is connected, while no mux has reached it for host_gone_ms over IPv4 or IPv6, is marked, too, for its DIPs of that family: nothing
// that tenants send arrives there. The mark goes when a mux reaches it. Not so if that would make more than fail_static_percent of all hosts: then muxes are cut off.
//
// The mark of a host that is back is taken away by its whole health report (health_view.h), not here: connected alone is not
// yet known to be well. Coming back before the mark was proposed leaves no trace.
// Fail static: when a mark is due while more than settings.fail_static_percent of all hosts are not connected, the managers are
// taken to be cut off. No marks are made until fewer are away; those that are still away then have host_gone_ms more, to come
// back with the others. Events "fail-static" and "fail-static-over" say so, with counts.
//
// Hosts that fail together are not found disconnected together: a dead host keeps its connection until the leader has missed
// several pings. So a due mark also counts the connected hosts that have said nothing for one ping (ping_pace.h). If they would make
// it more than fail_static_percent, the mark is deferred until each of them has spoken or is disconnected. Only hosts that were
// silent when the mark became due count, and only for HOST_WATCH_DEFER_MS: failures that follow each other for other reasons
// do not defer a mark for ever. The mark of a host that fails alone waits for nobody. Hosts whose last words came within
// host_gone_ms less one ping of each other are therefore seen together: 1.5 s by default. Their last words are up to a
// ping apart when they fail at the same moment, which leaves 1 s between failures.
//
// The paths of most hosts are presumed: they follow from the muxes' ranges (host_path.h), and nothing is stored for
// them. A host's paths become explicit when a mux lists the host, when it is lost, or before its mark is decided. So
// every mark follows from explicit paths. The review presumes them again once they agree with the ranges.
//
// A new leader needs seconds to accept a large site's agents, and longer if they have no standby links. While they keep
// arriving, it marks only the hosts that muxes have lost. Each host counts once, so agents that reconnect cannot prolong
// that time. At a slower pace of pings, agents also leave a silent leader later, so they are expected for longer.
//
// A tenant's agent runs in a pod, whose replacement may wait for an image. If such an agent has closed its connection, its host is not dead
// before HOST_WATCH_PATIENCE_S. After that time an unused one becomes dormant (dormant.h). A new leader reads both from the mark's cause.
//
// host_gone_ms of 0: nobody is ever marked; settings count at once, also for those that are away already.
// Nothing needs to be told of the fate of a command: what was proposed and is not in the state is proposed again after a second.
//
// Threads: one owner. Pure: the time comes in. Cost: an event O(log hosts), joining moves up to so many pointers; a disconnect
// also passes the hosts that are away and were heard later; a mux that comes or goes passes the hosts with explicit paths. A step takes O(connected hosts) if new marks are due.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/base/error.h"
#include "common/base/mono.h"
#include "common/model/event.h"
#include "common/model/objects/store.h"
#include "manager/core/health/host_paths.h"

#define HOST_WATCH_EXPECT_MS 3000 // how long agents may take to find a new leader
#define HOST_WATCH_RESTART_MS \
	3000 // beyond host_gone_ms: an agent that ended may take so long to come back to its flows
#define HOST_WATCH_DEFER_MS 3000 // at most: by then the connection of a dead host has ended
#define HOST_WATCH_CROWD 20 // first connections within a second, which show that more agents are waiting
#define HOST_WATCH_CROWD_MS 2000 // for which they defer marks
#define HOST_WATCH_PATIENCE_S 300
#define HOST_WATCH_ASK_MAX PATHS_PER_REPORT // hosts, so that a query fits into a message

struct cluster_state;

enum host_watch_state {
	HOST_EXPECTED,
	HOST_AWAY,
	HOST_DEFERRED,
	HOST_PROPOSED,
	HOST_MARKED,
	HOST_CONNECTED,
	HOST_WATCH_STATES
};

struct watched_host {
	char name[NAME_BYTES];
	enum host_watch_state state;
	struct mono_time heard; // the last word of its agent; none yet: this leadership began
	struct mono_time
		since; // in this state; a host that is away: since its last word; marked: when it is looked at again
	struct mono_time due; // deferred: when its mark became due
	struct mono_time reached; // not connected: when its agent, or a mux that reached it, was last heard of
	struct host_paths paths; // what muxes say of it; empty unless is_explicit
	uint32_t families; // in which it answers probes
	bool is_explicit;
	struct watched_host *next_explicit;
	struct watched_host **explicit_link; // the pointer that leads to it in that list
	uint64_t report; // the number of the last report that listed it
	bool has_ended; // not connected: its agent ended, and did not fall silent
	bool has_connected; // to this leader
	bool is_dormant;
	bool is_to_ask; // muxes are to be asked about it
	struct watched_host *previous_to_ask;
	struct watched_host *next_to_ask;
	uint32_t unreached; // it is connected, and no mux reaches it over these families (host_paths_broken)
	bool is_marked; // it is connected, and was marked because of that
	struct watched_host *previous; // of the same state, ascending by `since`
	struct watched_host *next;
};

struct watched_hosts {
	uint32_t n;
	struct watched_host *first;
	struct watched_host *last;
};

struct host_watch {
	bool is_fail_static;
	uint32_t ping_ms; // the agents' pace, as of the last step
	uint32_t n;
	uint32_t capacity;
	struct watched_host **items; // ascending by name
	struct watched_hosts by_state[HOST_WATCH_STATES];
	struct path_muxes muxes;
	struct watched_host *first_explicit;
	uint64_t n_reports;
	struct mono_time range_lost; // when a mux that had reported a range last left
	uint32_t n_broken[LIMIT_MUXES]; // connected hosts that get no packets of this mux, or no large ones
	struct watched_hosts to_ask; // the longest there first
	uint32_t n_unreached;
	uint32_t n_dormant;
	struct mono_time next_review; // of who is dormant
	uint32_t n_marked;
	struct mono_time look; // at these two kinds
	uint32_t n_arrivals; // first connections since arrivals_began
	struct mono_time arrivals_began;
	struct mono_time crowded_until;
	bool has_silent; // within a step: count_silent has counted
	struct mono_time silent_at;
	uint32_t n_silent;
};

void host_watch_init(struct host_watch *w);
void host_watch_fini(struct host_watch *w);

// A leadership begins: all hosts of the store are expected. ERR_NO_MEMORY: nobody is watched.
NODISCARD int host_watch_begin(struct host_watch *w, const struct store *store, struct mono_time now);

// A host is in the store, and may be new. One that is marked as awaited is not watched before its agent comes, so that hosts which are
// added ahead of time do not count towards fail static. Takes the host's address families from the store, so call it
// after a change of the host and after host_watch_on_connect. ERR_NO_MEMORY: it is not watched, or keeps its families.
NODISCARD int host_watch_expect(struct host_watch *w, const struct store *store, const char *host,
                                struct mono_time now);

// An agent has subscribed; its host may be a new one, and is watched from now on. ERR_NO_MEMORY: it is not watched.
NODISCARD int host_watch_on_connect(struct host_watch *w, const char *host, struct mono_time now);

// Nothing, unless it is connected. `heard`: its last word, which came earlier when the connection ended because of its silence.
// `has_ended`: its machine said so, and is there; else it fell silent.
void host_watch_on_disconnect(struct host_watch *w, const char *host, struct mono_time heard, bool has_ended);

// The last word of a connected host. To be told of all of them before a step if host_watch_needs_words: a new mark is due.
bool host_watch_needs_words(const struct host_watch *w, const struct store *store, struct mono_time now);
void host_watch_on_word(struct host_watch *w, const char *host, struct mono_time heard);
void host_watch_forget(struct host_watch *w, const char *host); // it was removed from the cluster

// What a mux has reported (host_path.h).
struct mux_paths {
	const char *mux;
	const struct path_list *hosts; // other ones than those that are watched are ignored
	bool is_whole; // it says nothing of hosts that are not listed
	const struct store *store; // whose addresses events name; NULL: none
	struct path_range range;
};

// Events "paths-broken" and "paths-whole" say whether connected hosts get all packets of that mux. ERR_NO_MEMORY: the rest was not taken; the
// mux must subscribe anew.
NODISCARD int host_watch_on_paths(struct host_watch *w, const struct mux_paths *report, struct mono_time now,
                                  struct event_list *events);
void host_watch_forget_mux(struct host_watch *w, const char *mux, struct mono_time now); // it is not connected

// Appends the hosts about which all muxes are to be asked now, at most HOST_WATCH_ASK_MAX. Call it after each event and
// step. ERR_NO_MEMORY: the rest comes later.
NODISCARD int host_watch_take_ask(struct host_watch *w, const struct cluster_settings *settings,
                                  struct path_list *hosts);

struct path_sum host_watch_sum_paths(const struct host_watch *w, const char *host);

// Moves on with the time: appends at most `max` marks that are due (changes of OBJECT_HOST_GONE; settings are the store's), and events.
// To be called at host_watch_next_time, after each event, when the settings have changed, and only while no command with marks
// is under way. ERR_NO_MEMORY: what was appended is good, the rest comes in the next step.
NODISCARD int host_watch_step(struct host_watch *w, const struct store *store, struct mono_time now, uint32_t max,
                              struct change_list *changes, struct event_list *events);

// Decides which hosts are dormant, and whose paths can be presumed again. Call it regularly: it passes over all hosts
// once in 10 s. True: a step is due.
bool host_watch_review(struct host_watch *w, const struct cluster_state *state, struct mono_time now);

// Until when will nothing happen without an event? May be past: at once. False: for ever.
bool host_watch_next_time(const struct host_watch *w, const struct cluster_settings *settings,
                          struct mono_time *ret_when);

// Of all hosts that are watched and not dormant.
static inline uint32_t host_watch_n_away(const struct host_watch *w)
{
	return w->n - w->n_dormant - w->by_state[HOST_CONNECTED].n;
}
