// Events as server-sent events. The managers keep the events, so a stream is only a position, and any gateway can resume it.
//
// One poll at a time serves all streams with the same visibility, from the earliest position among them. A stream whose
// reader is behind skips polls, so it holds one page at most. Events that another caller's token has fetched are held
// until the managers have accepted the reader's token again, so no event from after a revocation gets out. A
// `heartbeat` follows only a poll that succeeded.
#pragma once

#include "manager/clients/gateway/context.h"

#define STREAM_HEARTBEAT_MS 5000
// Only the proxy knows whether a person is still signed on, and it looks only when a request begins. So a stream under
// sign-on ends after this time, and its reader resumes through the proxy.
#define STREAM_SIGN_ON_MS 10000

// Opens an event stream for the exchange. The managers must have just verified the caller. Without a position in the
// request, the stream begins with the next event.
void streams_open(struct exchange *x);
// Frees the exchange's stream, if it has one.
void streams_close(struct exchange *x);
// Makes all sign-on streams of a person who has signed out end at the next tick.
void streams_end_of_person(struct gateway *g, const char *person);

// Ends the streams that may no longer run, and polls for the events of the others.
void streams_on_tick(struct gateway *g);
