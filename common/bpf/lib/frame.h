// The bytes of a frame, for tc and XDP alike. The filters read headers in place, and copy only those that lie outside
// the frame's first buffer. So the machine's own packets are never pulled.
//
// A tc filter must write by bpf_skb_store_bytes. If it can write in place, the kernel unshares every packet for it.
#pragma once

#include <stddef.h>

#include "common/bpf/lib/compat.h"

// A frame under tc or XDP. Only inlined functions take this struct, so the compiler knows `is_xdp`.
struct frame {
	union {
		struct __sk_buff *skb;
		struct xdp_md *xdp;
	};
	bool is_xdp;
};

#define TC_FRAME(context) ((struct frame){ .skb = (struct __sk_buff *)(context) })
#define XDP_FRAME(context) ((struct frame){ .xdp = (context), .is_xdp = true })

enum { IN_PLACE_OFFSET_MAX = 0x3fff }; // the verifier needs a bound

static __always_inline __u8 *frame_start(struct frame f)
{
	return f.is_xdp ? CONTEXT_POINTER(f.xdp, data) : CONTEXT_POINTER(f.skb, data);
}

static __always_inline __u8 *first_buffer_end(struct frame f)
{
	return f.is_xdp ? CONTEXT_POINTER(f.xdp, data_end) : CONTEXT_POINTER(f.skb, data_end);
}

// Returns a pointer to `n_bytes` at `off`, or NULL if the frame's first buffer does not have them.
// The pointer is valid until a helper changes the frame.
static __always_inline __u8 *bytes_in_place(struct frame f, __u64 off, __u32 n_bytes)
{
	if (!__builtin_constant_p(off))
		OPAQUE(off);
	if (off > IN_PLACE_OFFSET_MAX)
		return nullptr;
	__u8 *at = frame_start(f) + off;
	OPAQUE(at);
	if (__builtin_expect(at + n_bytes > first_buffer_end(f), false))
		return nullptr;
	if (at == nullptr)
		unreachable();
	return at;
}

// Copies bytes from any buffer of the frame. Returns false if the frame is too short, and always under XDP.
static __always_inline bool copy_bytes(struct frame f, __u32 off, void *into, __u32 n_bytes)
{
	return !f.is_xdp && bpf_skb_load_bytes(f.skb, off, into, n_bytes) == 0;
}

// Returns a pointer to `n_bytes` at `off`, either in place or as a copy in `spare`.
// Returns NULL if the frame is too short.
static __always_inline const void *header_at(struct frame f, __u32 off, void *spare, __u32 n_bytes)
{
	const __u8 *at = bytes_in_place(f, off, n_bytes);
	if (__builtin_expect(at != nullptr, true))
		return ALIGNED_BYTES(at, spare, n_bytes);
	return copy_bytes(f, off, spare, n_bytes) ? spare : nullptr;
}

#define HEADER(frame, off, spare) ((const typeof(*(spare)) *)header_at(frame, off, spare, sizeof *(spare)))

// Copies bytes of the frame to `into`. Returns false if the frame is too short. Under tc, `into` is then all 0.
#define LOAD_FROM(frame, off, into)                                     \
	({                                                                  \
		const __u8 *at_ = bytes_in_place(frame, off, sizeof *(into));   \
		if (at_ != nullptr)                                             \
			__builtin_memcpy(into, ANY_ALIGNMENT(at_), sizeof *(into)); \
		at_ != nullptr || copy_bytes(frame, off, into, sizeof *(into)); \
	})
#define LOAD(skb, off, into) LOAD_FROM(TC_FRAME(skb), off, into)

// Returns the payload size of the packets that a large frame stands for, or 0 if the frame is a single packet.
static __always_inline __u32 segment_bytes(struct frame f)
{
	return f.is_xdp ? 0 : f.skb->gso_size;
}
