// One health probe: its socket and its time. Over TCP it carries the bytes of probe_stream.h, over UDP those of
// core/health/probes/datagram_probe.h.
//
//   TCP   CONNECTING --> TALKING --on_result--> DRAINING --peer closed, or time over--> closed --on_closed
//   UDP   AWAITING --a datagram or an ICMP error--on_result---------------------------> closed --on_closed
//
// A probe of the type `tcp` answers the SYN-ACK with a RST, so the service never sees a connection.
// After any other result, what the VM still sends is read and thrown away, so that closing sends no RST: a
// service's log has no broken connections because of probes. A socket lives as long as the probe's timeout at most;
// only one of HTTP waits more than a moment after its result.
// When the loop was late by itself (it opened a VM's port, say), the time that it slept is not the VM's: a probe whose time is
// over looks once more, and waits as long as the loop was late.
// Threads: everything on the thread of the loop.
#pragma once

#include <uv.h>

#include "common/model/ip_addr.h"
#include "hostagent/core/health/probes/datagram_probe.h"
#include "hostagent/core/health/probes/probes.h"
#include "hostagent/io/health/probe_stream.h"

struct probe_socket;

struct probe_socket_config {
	uv_loop_t *loop;
	struct ip_addr source; // the probe address of IPv4, and of IPv6; unspecified: the kernel's choice
	struct ip_addr source6;
	const char *device; // every DIP is taken for a neighbour on it (local/health_probe.h); "": by the kernel's routes
	struct probe_clients *tls; // for probes over TLS
	// Once, with the result; cause is "" for a success.
	void (*on_result)(struct probe_socket *s, enum probe_outcome outcome, const char *cause);
	// The socket may be used again, or freed.
	void (*on_closed)(struct probe_socket *s);
};

enum probe_socket_state { PROBE_SOCKET_CONNECTING, PROBE_SOCKET_TALKING, PROBE_SOCKET_DRAINING, PROBE_SOCKET_AWAITING };

struct probe_socket {
	const struct probe_socket_config *config;
	enum probe_socket_state state;
	bool is_closing;
	bool was_extended;
	int fd;
	struct probe_what what;
	struct ip_addr to; // its DIP or its VIP
	uint32_t timeout_ms;
	uint64_t deadline_ns; // uv_hrtime
	uv_poll_t poll;
	uv_timer_t timer;
	uint8_t n_open_handles;
	int events; // that are polled for
	uint32_t n_drained;
	struct probe_stream *stream; // of TCP
	struct datagram_probe datagram; // of UDP
};

// Begins. ERR_IO with the reason: the probe could not be made, nothing is open, and no callback comes. Else on_result, which may
// come before this returns, and then on_closed, which does not.
NODISCARD int probe_socket_begin(struct probe_socket *s, const struct probe_socket_config *config,
                                 const struct probe_what *what, uint32_t timeout_ms, struct error *err);

// Closes without a result; on_closed comes.
void probe_socket_abort(struct probe_socket *s);
