// A BGP session of a mux's BIRD with a router, as the mux reports it.
#pragma once

#include <stdint.h>

#include "common/model/ip_addr.h"

#define BGP_SESSIONS_MAX 32 // that a mux reports
#define BGP_PEER_NAME_BYTES 33
#define BGP_STATE_BYTES 16
#define BGP_ERROR_BYTES 80
#define BGP_NOTIFICATION_BYTES 144 // fits into the cause of a trouble

enum bfd_state { BFD_NONE, BFD_DOWN, BFD_UP };

struct bgp_session {
	struct ip_addr router;
	char interface[16]; // of a link-local router; else ""
	char state[BGP_STATE_BYTES]; // BIRD's word: "Established", "Connect"
	char error[BGP_ERROR_BYTES]; // the last one, in BIRD's words; "": none. It may be long over
	char notification[BGP_NOTIFICATION_BYTES]; // with which the router has ended the session, in printable ASCII
	enum bfd_state bfd;
	uint64_t since_ms; // it is up, or is not; 1970, by the mux's clock
	bool is_up;
	bool lacks_ip4; // it is up, but one side has not enabled this family
	bool lacks_ip6;
	bool suspects_ttl; // it is down, and TTL security on the node's side alone would explain that
	char name[BGP_PEER_NAME_BYTES]; // in bgp.peers; "": the operator has configured the session
};
