// Reads the causes that marks, events and captured packets hold as text. It is the only module that turns sentences
// into values.
//
// Such causes are stored, so the sentences here are frozen. Do not add one: a new error gets a reason
// (common/base/reason.h), and a new fact gets a field.
#pragma once

#include <stddef.h>

#include "common/base/error.h"
#include "common/model/ip_addr.h"

// ---- the causes of marks ----

#define HOST_AWAITED "its agent has never connected" // a new host begins as gone
#define HOST_DORMANT "dormant: it has been gone for long, and no VIP lists it"
#define HOST_STOPPED "agent stopped" // more follows
#define MOVE_EVACUATION "evacuation" // a drain that ends when its DIP has moved
#define SERVER_DRAIN "server drain" // the drain of a mux whose server is about to reboot
#define NODE_DRAIN "its Kubernetes Node " // begins the cause of a drain that the chart's site makes and ends
#define PROBE_AWAITED "its first probe has not passed yet" // a new backend's mark, which is no fault
#define PORT_NO_INTERFACE "interface missing"
#define PORT_NO_CARRIER "interface without carrier: no VM has opened it, or its other end is down"
#define PORT_NO_SOCKET "no socket at that path: the VM does not run"
#define PORT_NO_LISTENER "nobody listens on the socket"

enum mark_cause {
	MARK_CAUSE_OTHER,
	MARK_CAUSE_AWAITED,
	MARK_CAUSE_DORMANT,
	MARK_CAUSE_STOPPED,
	MARK_CAUSE_EVACUATION,
	MARK_CAUSE_SERVER_DRAIN,
	MARK_CAUSE_NODE_DRAIN,
	MARK_CAUSE_NO_VM, // a port is closed because no VM is behind it
};

enum mark_cause cause_read_mark(const char *cause);

// Returns true if the cause says that the service answered its probe with a deliberate no. That is gRPC's NOT_SERVING,
// or an HTTP status other than 500, 502 and 504, which stand for a broken service.
bool cause_probe_was_declined(const char *cause);

bool cause_probe_is_awaited(const char *cause);

// ---- the causes of events and troubles ----

#define VIP_BACK_IN "; back in " // a mux's overload has diverted or black-holed the VIP; the seconds follow
#define PEER_SILENT "the peer is silent"
#define PEER_CLOSED "closed by the peer"
#define TROUBLE_OTHER_GATEWAYS "other gateways are used instead"

enum link_end {
	LINK_END_OTHER,
	LINK_END_SILENT,
	LINK_END_CLOSED,
};

// Reads the seconds that follow VIP_BACK_IN. Returns false if the cause has another form, or the number is not 1 to
// `most_s`.
bool cause_read_back_in(const char *cause, uint64_t most_s, uint64_t *ret_s);
// Reads the trouble's object from the cause of its event. Returns false if the cause has another form, or the object
// does not fit.
bool cause_read_trouble_object(const char *cause, char *ret_object, size_t size);
// Reads the state's word from the cause of a mux-state event. Returns false if the cause has another form, or the word
// does not fit.
bool cause_read_mux_state(const char *cause, char *ret_word, size_t size);
// Reads the address with which a text begins, such as a cause or the name of a DIP's mark. Returns false if there is
// none.
bool cause_read_leading_addr(const char *text, struct ip_addr *ret_addr);
// Reads the VIP from the cause of dip-unhealthy, dip-healthy, dip-drained or dip-undrained. Returns false if the cause
// has another form, as it does for a drain of all VIPs.
bool cause_read_vip_of_dip_event(const char *cause, struct ip_addr *ret_vip);

// Returns how the link ended, according to the cause of a mux-down event.
enum link_end cause_read_link_end(const char *cause);
// Returns true if the cause of a no-gateway trouble says that other gateways are used, so that no traffic is lost.
bool cause_has_other_gateways(const char *cause);

// ---- the comments of captured packets (common/io/node/capture/packet_text.h) ----

enum packet_fate {
	FATE_OTHER,
	FATE_DELIVERED, // the detail is the DIP, perhaps with a port
	FATE_FORWARDED, // the tunnel's destination
	FATE_DROPPED, // the name of the drop reason
	FATE_ANSWERED, // the same, or ""
};

// Reads a captured packet's fate and its detail from the packet's comment. Returns false if the comment is not from
// this node.
bool cause_read_fate(const char *comment, const char *node, enum packet_fate *ret_fate, char *ret_detail, size_t size);
