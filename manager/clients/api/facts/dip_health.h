// How a DIP is, as the managers' state has it.
#pragma once

#include <jansson.h>

#include "common/model/objects/store.h"

struct dip_health {
	bool is_probed; // one of the endpoints meant has a probe, and this DIP in it
	uint32_t n_unhealthy; // marks
	const struct store_mark *unhealthy; // one of them
	bool is_standby; // all of them are those of a declared standby (manager/core/state/vip_health.h)
	const struct store_mark *gone; // of its host, or of the one that its route leads to
	bool is_route_gone; // the latter
	const struct store_mark *closed; // the port of its VM
	bool is_detached;
	bool is_unknown; // there is no leader, and its agent has not reported on it
	bool is_unprobed; // it is new, and waits for its first probe
	const char *why_detached; // NULL: no VM has the address
};

// Of a DIP in this VIP, whatever its endpoints find.
struct dip_health dip_health_of_vip(const struct store *state, const struct ip_addr *vip, const struct ip_addr *dip);

bool dip_health_is_probed(const struct store *state, const struct vip_config *vip, const struct ip_addr *dip);

// The DIP's i-th mark of a kind, from 0; NULL after the last.
const struct store_mark *dip_health_mark(const struct store *state, enum object_kind kind, const struct ip_addr *dip,
                                         uint32_t i);

// Of all of its endpoints; of this endpoint of a VIP.
struct dip_health dip_health_of_all(const struct store *state, const struct ip_addr *dip, bool is_probed);
struct dip_health dip_health_of_backend(const struct store *state, const struct ip_addr *vip,
                                        const struct endpoint *endpoint, const struct endpoint_dip *d);
// An address is unhealthy only if all its instances are.
struct dip_health dip_health_of_endpoint(const struct store *state, const struct ip_addr *vip,
                                         const struct endpoint *endpoint, const struct ip_addr *dip);

// Returns true if something is wrong with the DIP. A declared standby gets no connections, but is not faulty.
static inline bool dip_health_is_faulty(const struct dip_health *h)
{
	return h->is_detached || h->gone != NULL || h->closed != NULL || (h->unhealthy != NULL && !h->is_standby);
}

// "healthy", "unhealthy", "host-gone", "port-closed", "detached", "unknown".
// NULL without probes, when nothing is known against it.
const char *dip_health_word(const struct dip_health *health);

#define DIP_HEALTH_SERVER_REPAIR \
	"check the service with `ss -lntu` on the server: it must listen on that port, and not only on 127.0.0.1"
#define DIP_HEALTH_STANDBY_REPAIR "start the primary, or promote a standby"

// Describes the health, as in "healthy", "host gone since TIME", "standby since TIME: http 8008 /: status 503" or
// "unhealthy since TIME: tcp 8080: connection refused". `names_endpoint` adds the endpoint, and how many more fail.
// Returns buf, which is "" for a DIP without probes.
#define DIP_HEALTH_TEXT_BYTES 288
const char *dip_health_format(const struct dip_health *health, bool names_endpoint, char *buf);

// [{"vip":..,"protocol":..,"port":N,"since":..,"cause":..},..]: all marks of the DIP.
json_t *dip_health_make_unhealthy(const struct store *state, const struct ip_addr *dip);

// {"since":..,"cause":..}; null for NULL.
json_t *dip_health_make_mark(const struct store_mark *mark);

// How much of its weight the DIP has at this endpoint: less than 100 during a slow start.
uint32_t dip_health_start_percent(const struct store *state, const struct ip_addr *vip, const struct endpoint *endpoint,
                                  const struct ip_addr *dip);
