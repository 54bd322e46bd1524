// Has an attachment cut the agent off from its managers? Then it is taken back, or nobody could: a manager's word does not get here any more.
//
//   attached --nothing is heard for CUT_OFF_MS--> CUT_OFF_TAKE_BACK --a manager is heard--> CUT_OFF_TRY_AGAIN: it is put back
//                                                                   --the second time----> CUT_OFF_PROVEN: managers are told to undo it
//                                                                   --still silence------> CUT_OFF_PUT_BACK: it was not the cause
//
// An outage of the network may begin and end at just these moments, and a flapping link does so twice. The caller therefore names only interfaces that
// can carry the host's traffic. If the second try cuts nothing off: CUT_OFF_CLEARED.
// A port cuts the host off at once. So attachments are innocent when a manager, or its machine, is heard CUT_OFF_PROOF_MS later, and managers that die
// or hang by themselves (their machines answer connection requests, or they were heard after the last attachment) change nothing here. At most CUT_OFF_MAX
// attachments may be the cause; of more nobody can say which.
// An agent that stands still hears nothing either, so the silence counts from when it runs again.
// Pure, time is given.
#pragma once

#include "common/base/mono.h"
#include "common/model/objects/object.h"

#define CUT_OFF_MAX 16
#define CUT_OFF_PROOF_MS 1500 // three pings of a manager
#define CUT_OFF_MS 10000
#define CUT_OFF_STALL_MS 3000 // between two steps: the agent has stood still

enum cut_off_verdict {
	CUT_OFF_NOT,
	CUT_OFF_TAKE_BACK,
	CUT_OFF_PROVEN,
	CUT_OFF_PUT_BACK,
	CUT_OFF_TRY_AGAIN,
	CUT_OFF_CLEARED
};

struct suspect {
	struct dip_info dip; // as it is attached now
	struct dip_info before; // on this host; without a name of a host: it was not attached here
	struct mono_time at;
};

struct cut_off {
	bool is_taken_back;
	bool is_second_try;
	struct mono_time taken_back;
	uint32_t n; // as many as there were; those beyond CUT_OFF_MAX are not kept
	struct mono_time last; // when the newest one was attached, or a port opened
	struct mono_time stepped; // the last call of cut_off_step
	struct mono_time woken; // the end of the last stall
	struct suspect suspects[CUT_OFF_MAX];
};

// Records as a suspect a DIP that the configuration attaches here, to another interface than before. `before` is NULL
// if the DIP was not attached.
void cut_off_on_attach(struct cut_off *c, const struct dip_info *dip, const struct dip_info *before,
                       struct mono_time now);

// Records that a port was opened. That happens a while after the attachment, which can only cut the host off from then
// on.
void cut_off_on_port(struct cut_off *c, struct mono_time now);

// Advances the state machine and returns its verdict. Call it once a second. `heard` is the time of the last sign of
// life from a manager or its machine.
// With any verdict but CUT_OFF_NOT, *ret_n is the number of suspects that it concerns. They stay in c->suspects until
// the next call.
enum cut_off_verdict cut_off_step(struct cut_off *c, struct mono_time heard, struct mono_time now, uint32_t *ret_n);

// Returns the change that takes a suspect attachment back.
struct change cut_off_undo(const struct suspect *s);
// Returns the change that restores a suspect attachment after cut_off_undo.
struct change cut_off_redo(const struct suspect *s);
