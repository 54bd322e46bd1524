// The BGP sessions of this machine's BIRD.
#pragma once

#include <stdint.h>

#include "common/base/error.h"

// The paths are the defaults of "bgp" in a node's configuration.
#define BIRD_DIR "/etc/bird"
#define BIRD_FILE BIRD_DIR "/ananta.conf"
#define BIRD_SOCKET "/run/bird/bird.ctl"

enum { BGP_PORT = 179 };

// Returns the number of established sessions. *why describes one that is down, or that lacks its BFD.
uint32_t local_bgp_count_sessions(struct error *why);

// Tries each silent router without the password that BIRD uses. If one answers, this sets *why and returns true.
// Otherwise *why stays as it is.
bool local_bgp_find_missing_password(struct error *why);
