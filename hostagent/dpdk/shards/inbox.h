// The frames that other shards have for one shard: a ring for each sender, with one writer and one reader.
//
// A sender's frames stay in order, and it never waits. It may add a frame while the whole inbox holds fewer than INBOX_BUFFERS, or while it uses
// less than its part of INBOX_RESERVE. So one sender can use all the room, and a flood from it leaves the others theirs.
// The reader may sleep once inbox_sleep allows it, and the next inbox_publish then says that it must be woken.
// Memory: 16 KB for each sender.
#pragma once

#include <stdatomic.h>
#include <stdint.h>

#define INBOX_BUFFERS 1024u // a power of two
#define INBOX_RESERVE 512u

struct handoff {
	void *frame;
	uint16_t n_buffers; // at least 1
	uint16_t kind; // the inbox reads none of these three
	uint16_t port;
	uint16_t sender;
};

struct inbox_ring {
	alignas(64) uint32_t n_put;
	_Atomic uint32_t buffers_put;
	alignas(64) _Atomic uint32_t n_published;
	alignas(64) uint32_t n_taken;
	_Atomic uint32_t buffers_taken;
	alignas(64) struct handoff handoffs[INBOX_BUFFERS];
};

struct inbox {
	uint32_t n_shards;
	uint32_t reserve; // of each sender
	atomic_bool is_asleep;
	struct inbox_ring rings[]; // by shard; the reader's own stays empty
};

// Creates an inbox for two shards or more. Returns NULL if out of memory. The caller frees it with memory_free.
struct inbox *inbox_create(uint32_t n_shards);

// ---- The shard `from` ----

// Adds a frame to the sender's ring. Returns false if there is no room.
bool inbox_put(struct inbox *box, uint32_t from, struct handoff handoff);

// Makes the sender's added frames visible to the reader. Returns true if the caller must wake the reader.
bool inbox_publish(struct inbox *box, uint32_t from);

// Returns true if the sender has used up its reserve.
bool inbox_is_behind(const struct inbox *box, uint32_t from);

// ---- The reader ----

// Takes up to `max` frames of one sender, and returns their number.
uint32_t inbox_take(struct inbox *box, uint32_t from, struct handoff *ret_handoffs, uint32_t max);

// Marks the reader as asleep. Returns false instead if frames are waiting, so that the reader must stay awake.
bool inbox_sleep(struct inbox *box);
// Marks the reader as awake, so that senders need not wake it.
void inbox_wake(struct inbox *box);
