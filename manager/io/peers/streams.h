// Answers as large as the state. Each is made from a frozen view, a part at a time, whenever its connection has drained.
//
//   waiting --its lane has room--> active --last part--> ended
//
// A lane bounds the views, and so the memory; a waiting stream holds none. A connection has one active stream at a time, and so has a share
// in LANE_OTHERS. The oldest stream that can send goes first. A connection that takes no bytes for STREAM_STALL_MS is closed.
// Threads: the loop's.
#pragma once

#include "manager/io/peers/peer.h"

#define STREAM_STALL_MS 60000
#define STREAM_MUXES_MAX 8
#define STREAM_READERS_MAX 4

enum stream_lane {
	LANE_MUXES, // STREAM_MUXES_MAX snapshots
	LANE_OPERATORS, // STREAM_READERS_MAX queries of all objects
	LANE_OTHERS, // as many of viewers, placers and tenants
	LANE_IMAGE, // one backup or digest
	STREAM_LANES,
};

enum stream_step { STREAM_MORE, STREAM_DONE, STREAM_NO_MEMORY };

struct stream;

struct stream_type {
	int (*begin)(struct stream *st); // freezes what it needs; ERR_NO_MEMORY
	void (*prepare)(struct stream *st); // then, on another thread; may be NULL
	enum stream_step (*step)(struct stream *st); // sends about one part
	void (*keep_alive)(struct stream *st); // sends an empty part, so that the client goes on waiting; may be NULL
	void (*fini)(struct stream *st); // also without `begin`
	bool needs_leader;
};

// The first member of each kind of stream. The caller sets the first four fields.
struct stream {
	const struct stream_type *type;
	enum stream_lane lane;
	struct peer *peer; // NULL: it is to end
	uint64_t request_id; // 0: of a subscription
	struct server *server;
	struct account *account; // that pays for it; NULL: none
	TAILQ_ENTRY(stream) link;
	bool is_active;
	bool is_preparing;
	uv_work_t work;
	size_t n_queued; // on its connection, at the last tick
	struct mono_time moved; // when that last took bytes
};

// Queues a stream that is a copy of the `size` bytes at *from. A small answer may be sent before this returns.
void streams_add(const struct stream *from, size_t size);

extern const struct service streams_hooks;
