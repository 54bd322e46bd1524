// What BIRD answers to "show protocols all" and "show bfd sessions", read line by line as it comes: the sessions with routers.
//
// An answer is lines of which the first of a kind begins with its code ("1002-peer_r1  BGP ...") and the following ones with a blank. A line with a
// blank behind the code is the last one of an answer.
// Pure. Bounded: sessions beyond BGP_SESSIONS_MAX are left out. Fuzz target: tests/fuzz/bird_sessions.
#pragma once

#include <stddef.h>

#include "common/model/bgp_session.h"
#include "common/model/advertisement.h"

#define BIRD_SESSIONS_QUERY "show protocols all\nshow bfd sessions\n"
// Makes BIRD 3 read the kernel's table now, by the protocols of bird_config.h.
#define BIRD_SCAN_COMMAND "reload filters in \"learn?\"\n"

struct bird_sessions {
	uint32_t n;
	struct bgp_session items[BGP_SESSIONS_MAX];
	bool has_more; // than the list holds
	uint32_t n_answers; // that are whole; BIRD_SESSIONS_QUERY has two
	bool has_scan; // the caller has sent BIRD_SCAN_COMMAND before the query, so there is a third answer
	bool greets_as_3; // the greeting of BIRD 3 or later came before the answers
	uint32_t code; // of the last line that had one
	bool is_in_session; // the lines that come are about the last item
	uint8_t channel; // 4 or 6 while the lines are about that channel of the item; else 0
	char message[BGP_NOTIFICATION_BYTES]; // that item's shutdown communication (RFC 8203), which may be an old one
};

void bird_sessions_begin(struct bird_sessions *b);

// Parses one line of BIRD's answer, given without its line end. If a line is too long, its beginning is enough.
void bird_sessions_take(struct bird_sessions *b, const char *line);

// Returns true once both answers to BIRD_SESSIONS_QUERY are complete.
static inline bool bird_sessions_are_whole(const struct bird_sessions *b)
{
	return b->n_answers >= 2u + b->has_scan;
}

// Returns true if both sessions have the same router and interface. Link-local routers on different interfaces may have
// the same address.
bool bgp_session_is_same(const struct bgp_session *a, const struct bgp_session *b);

// Returns true if the advertisements in a mux's copy of a VIP send its route to this session's router, or if no pool
// governs the VIP's announcement.
bool bgp_session_is_selected(const struct bgp_session *s, const struct vip_announcement *announced);

// Returns true if the session is up, and carries the VIP's address family.
bool bgp_session_carries(const struct bgp_session *s, const struct ip_addr *vip);

// Returns true if BIRD's last error says that the router accepted the connection, and then reset or closed it without a
// message.
bool bgp_session_is_rejected(const struct bgp_session *s);

// Returns true if the session looks as if the node dropped the router's packets. With TTL security, the node drops all
// packets of a router that does not use it.
bool bgp_session_is_silent(const struct bgp_session *s);

// Carries the notification of `before` over to `s` until the router speaks BGP again. A router that has ended a session
// often just resets BIRD's next attempts, which overwrites the last error.
void bgp_session_keep_notification(struct bgp_session *s, const struct bgp_session *before);

// Writes into `buf` why a session is not up, for operators, and returns `buf`. The text omits details that change from
// second to second.
const char *bgp_session_explain(const struct bgp_session *s, char *buf, size_t size);
