// The one verdict on a VIP's health: how many of its DIPs get new connections. Leader and clients read it. Pure.
#pragma once

#include "manager/core/state/generations.h"

// The first one that fits. A drained DIP does not make a VIP reduced.
enum vip_grade { GRADE_DOWN, GRADE_AWAY, GRADE_REDUCED, GRADE_WHOLE };

struct endpoint_verdict vip_health_of_endpoint(const struct store *state, const struct vip_config *vip,
                                               const struct endpoint *e);
bool endpoint_is_down(const struct endpoint_verdict *v);

// Returns true if the VIP's configuration declares that some of its DIPs are standbys. "serve": "holder" alone is not
// enough, since such a VIP's standby may well be expected to pass its probe.
static inline bool vip_health_expects_standbys(const struct vip_config *vip)
{
	return vip->stays_at_holder && (vip->closes_on_failover || vip->preferred[0] != '\0');
}

// Returns true if the DIP is a declared standby: its VIP expects standbys, it is not drained, and its only flaw is that
// its service declines the probe. A standby does not make the VIP reduced.
bool vip_health_is_standby(const struct store *state, const struct vip_config *vip, const struct endpoint *e,
                           const struct ip_addr *dip);
// Returns true if the OBJECT_UNHEALTHY mark with this key is that of a declared standby.
bool vip_health_marks_standby(const struct store *state, const struct object_key *unhealthy);
uint32_t vip_health_count_standbys(const struct store *state, const struct vip_config *vip, const struct endpoint *e);

struct vip_health {
	uint32_t n_endpoints;
	uint32_t n_down; // endpoints without a DIP that is eligible for new connections
	uint32_t n_dips; // in all endpoints: a DIP of two of them counts twice
	uint32_t n_fit; // eligible for new connections
	uint32_t n_drained; // by an operator; not eligible, although nothing is wrong with them
	uint32_t n_standby; // likewise
	uint32_t n_idle_backups; // likewise
	uint32_t n_serving_backups; // among n_fit
	bool is_withdrawn; // by "when_all_down". All endpoints count as down then
	const char *away; // "withdrawn" (black-holed) or "diverted"; NULL: neither
};

// Returns "withdrawn" if the VIP is black-holed, "diverted" if it is diverted, and otherwise NULL.
const char *vip_health_away(const struct store *state, const struct ip_addr *vip);

struct vip_health vip_health_of(const struct store *state, const struct vip_config *vip);

// Returns the VIP's health according to the answer to a QUERY_TROUBLE. A VIP that is not in the answer is healthy.
struct vip_health vip_health_among(const struct store *troubled, const struct vip_config *vip);

enum vip_grade vip_health_grade(const struct vip_health *h);

static inline bool vip_health_is_served(const struct vip_health *h)
{
	return vip_health_grade(h) >= GRADE_REDUCED;
}

// Writes a summary of the health into buf, and returns buf: for example "2 of 3" (DIPs), "1 of 2, 1 on standby",
// "1 of 3, on backups", "withdrawn", "down" or "1 of 2 endpoints down". It is "" for a VIP without endpoints.
#define VIP_HEALTH_TEXT_BYTES 48
const char *vip_health_format(const struct vip_health *h, char buf[VIP_HEALTH_TEXT_BYTES]);
