// The filters report each packet that they carry by a port entry. The worker makes a packet with the same headers, puts
// it through the stages, and throws it away. So flows, meters and health come out as if it had seen the real one.
//
// A flow that the filters have opened is a fact, whatever the configuration says by now. Otherwise the stages may
// disagree with the filters, for example about a flow that has expired. The flow's next packet then comes to the
// worker.
// Threads: the worker of the host's shard.
#pragma once

#include "hostagent/core/path/packet/decision.h"

// Replays all reports. Call it after frames were received and before they are processed, since their flows may have
// begun in the filters. Returns how many there were.
uint32_t reports_replay(struct agent *a);

static inline bool reports_can_be_read(const struct agent *a)
{
	return a->config != NULL && a->config->machine_port != AGENT_NO_PORT && a->port_is_open[a->config->machine_port];
}

// ---- Its steps, which trials take, too ----

struct rebuilt_packet {
	struct agent_packet io;
	uint8_t frame[AGENT_HEADERS_BYTES];
};

// Makes the packet, and lets it enter. False: the filters should never carry such a packet.
bool rebuilt_enter(const struct agent *a, const struct cache_report *r, struct rebuilt_packet *ret_packet);

// False: it would not be translated, or would go another way than between the wire and the machine.
bool rebuilt_decide(const struct agent *a, const struct rebuilt_packet *packet, struct decision *ret_decision);

// The address and the ports that the packets of a flow get, as in a struct cache_entry.
void reports_translate(const struct agent *a, const struct flow_tuple *t, enum cache_action action,
                       uint64_t ret_addr[2], uint32_t *ret_ports);

// Counts packets that the filters have carried.
void reports_count(struct agent *a, const struct cache_key *key, uint16_t meter, uint32_t n_packets, uint64_t n_bytes);
