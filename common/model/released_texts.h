// The only module that turns sentences into values.
//
// Released managers send errors without a reason, and marks, events and captured packets hold only text. Old and new
// programs work together, and stored data stay, so the sentences here are frozen. Do not add one: a new error gets a
// reason (common/base/reason.h), and a new fact gets a field.
#pragma once

#include <stdbool.h>
#include <stddef.h>

#include "common/base/error.h"
#include "common/model/ip_addr.h"

struct ip_addr;

// ---- errors of managers before 0.4.0 ----

// Adds the reason, the option and the refused change to an error that has only a code and a text.
void released_read_error(struct error *err);

// The leader refused a VIP on a gateway's address without saying which change that was. Is it this VIP?
bool released_error_names_vip(const struct error *err, const struct ip_addr *vip);

// ---- the causes of marks ----

#define HOST_AWAITED "its agent has never connected" // a new host begins as gone, from SCHEMA_SERVED on
#define HOST_DORMANT "dormant: it has been gone for long, and no VIP lists it"
#define HOST_STOPPED "agent stopped" // more follows
#define MOVE_EVACUATION "evacuation" // a drain that ends when its DIP has moved
#define SERVER_DRAIN "server drain" // the drain of a mux whose server is about to reboot
#define NODE_DRAIN "its Kubernetes Node " // begins the cause of a drain that the chart's site makes and ends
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

enum mark_cause released_read_mark(const char *cause);

// Has the service answered its probe with a deliberate no? That is gRPC's NOT_SERVING, or an HTTP status other than
// 500, 502 and 504, which stand for a broken service.
bool released_probe_was_declined(const char *cause);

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

// Each returns false if the cause has another form, or the value does not fit.
bool released_read_back_in(const char *cause, uint64_t most_s, uint64_t *ret_s);
bool released_read_trouble_object(const char *cause, char *ret_object, size_t size); // of a trouble's event
bool released_read_mux_state(const char *cause, char *ret_word, size_t size); // of a mux-state
bool released_read_leading_addr(const char *text, struct ip_addr *ret_addr); // also of the name of a DIP's mark
// Of dip-unhealthy and dip-healthy, and of dip-drained and dip-undrained unless they are of all VIPs.
bool released_read_vip_of_dip_event(const char *cause, struct ip_addr *ret_vip);

enum link_end released_read_link_end(const char *cause); // of a mux-down
bool released_has_other_gateways(const char *cause); // of a no-gateway, which then loses no traffic

// ---- the comments of captured packets (common/io/node/capture/packet_text.h) ----

enum packet_fate {
	FATE_OTHER,
	FATE_DELIVERED, // the detail is the DIP, perhaps with a port
	FATE_FORWARDED, // the tunnel's destination
	FATE_DROPPED, // the name of the drop reason
	FATE_ANSWERED, // the same, or ""
};

// False: it is not this node's comment.
bool released_read_fate(const char *comment, const char *node, enum packet_fate *ret_fate, char *ret_detail,
                        size_t size);
