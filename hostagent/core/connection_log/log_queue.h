// The queue that takes the lines of the connection log from one worker to the writer. A worker never waits.
//
// Any tenant may use the first half. The other half is divided equally among the tenants, so a tenant that floods the
// queue loses only its own lines.
// Threads: one worker puts, and one writer at a time takes.
#pragma once

#include "hostagent/core/connection_log/subjects.h"

constexpr uint32_t LOG_QUEUE_LINES = 2 * LOG_QUEUE_RESERVE;

enum log_event : uint8_t { LOG_BEGIN, LOG_END, LOG_REFUSED };

// Ports are in host byte order, and 0 stands for none.
struct log_line {
	struct log_subject *subject; // the line holds a reference
	const char *reason; // a constant
	struct mono_time time;
	struct ip_addr remote;
	struct ip_addr vip; // unspecified: the connection uses the DIP itself
	struct ip_addr dip;
	uint16_t remote_port;
	uint16_t remote_port_at_vm;
	uint16_t vip_port;
	uint16_t dip_port;
	uint8_t protocol;
	enum log_event event;
	bool is_outbound;
	bool as_is;
};

struct log_queue {
	atomic_uint n_put; // both wrap
	struct log_line lines[LOG_QUEUE_LINES];
	atomic_uint n_taken;
};

// Counts a line of this subject as left out.
static inline void log_queue_drop(const struct log_subject *s)
{
	atomic_fetch_add_explicit(&s->tenant->n_dropped, 1, memory_order_relaxed);
}

// Appends a line of this subject, and returns it for the caller to fill in and to pass on with log_queue_publish.
// Returns NULL, and counts the line as left out, if the subject's tenant has no room.
static inline struct log_line *log_queue_reserve(struct log_queue *q, struct log_subject *s)
{
	struct log_tenant *t = s->tenant;
	const uint32_t n_put = atomic_load_explicit(&q->n_put, memory_order_relaxed);
	const uint32_t n = n_put - atomic_load_explicit(&q->n_taken, memory_order_acquire);
	const bool is_guaranteed = atomic_load_explicit(&t->n_queued, memory_order_relaxed) <
	                           atomic_load_explicit(&t->n_guaranteed, memory_order_relaxed);
	if (n >= (is_guaranteed ? LOG_QUEUE_LINES : LOG_QUEUE_LINES - LOG_QUEUE_RESERVE)) {
		log_queue_drop(s);
		return nullptr;
	}
	atomic_fetch_add_explicit(&t->n_queued, 1, memory_order_relaxed);
	struct log_line *line = &q->lines[n_put % LOG_QUEUE_LINES];
	*line = (struct log_line){ .subject = log_subject_ref(s) };
	return line;
}

static inline void log_queue_publish(struct log_queue *q)
{
	atomic_store_explicit(&q->n_put, atomic_load_explicit(&q->n_put, memory_order_relaxed) + 1, memory_order_release);
}

static inline bool log_queue_is_empty(const struct log_queue *q)
{
	return atomic_load_explicit(&q->n_put, memory_order_relaxed) ==
	       atomic_load_explicit(&q->n_taken, memory_order_relaxed);
}

// Moves all queued lines to ret_lines, and returns their number. The caller takes over their references.
static inline uint32_t log_queue_take(struct log_queue *q, struct log_line ret_lines[LOG_QUEUE_LINES])
{
	const uint32_t first = atomic_load_explicit(&q->n_taken, memory_order_relaxed);
	const uint32_t n = atomic_load_explicit(&q->n_put, memory_order_acquire) - first;
	for (uint32_t i = 0; i < n; i++)
		ret_lines[i] = q->lines[(first + i) % LOG_QUEUE_LINES];
	atomic_store_explicit(&q->n_taken, first + n, memory_order_release);
	for (uint32_t i = 0; i < n; i++)
		atomic_fetch_sub_explicit(&ret_lines[i].subject->tenant->n_queued, 1, memory_order_relaxed);
	return n;
}
