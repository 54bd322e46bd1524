// The control side of SNAT: between the managers, who lease ports, and the worker, who uses them.
//
//   Update ------> lease_set --differences--> orders ----> worker
//   SnatReply ------------------------------> ANSWERED --> worker
//   a VIP or DIP changed after a refusal ---> ASK_AGAIN -> worker
//   link came or went ----------------------> LINK ------> worker
//   worker --WANTED--> SnatAsk{REQUEST} ----> leader        the worker repeats what is not answered, with the same seq
//   worker --RETURNED--> lease_set, the file, SnatAsk{RETURN} --> leader      repeated until it is seen to have ended
//
// A return is sent when the file does not hold the lease any more: a new process would begin connections with it, and find
// them cut.
// The leases that it has are known from Updates alone (core/snat/lease_set.h); a lost reply, request or return does no harm.
// Orders that the worker has no room for wait here and are never lost. Without a leader for settings.snat_gone_s no lease is
// used for a new connection any more: from then on the managers may give it to another host.
// Threads: everything on one, the control thread; time is given. Cost: what is reported together is one message, of at most
// SNAT_ASK_OPS_MAX operations.
#pragma once

#include "common/model/counters/counter_info.h"
#include "common/wire/message.h"
#include "hostagent/core/snat/lease_set.h"
#include "hostagent/dpdk/data_plane.h"

#define SNAT_ASK_OPS_MAX 1024
#define SNAT_RETURN_REPEAT_MS 5000 // a return that has not ended the lease by then is sent again
#define SNAT_EVENTS_BURST 20 // lines in a row; later SNAT_EVENTS_PER_S, what is beyond is counted in the next line
#define SNAT_EVENTS_PER_S 2
#define SNAT_SHORTAGE_MS 30000 // a DIP counts as short of ports for so long after a refusal
#define SNAT_SHORTAGES_MAX \
	8 // DIPs that are named at a time; a further one is named at a refusal after a place became free

struct snat_shortage {
	struct addr_ref dip;
	struct addr_ref source; // of the last refusal (core/snat/snat.h), or 0
	char name[IP_ADDR_TEXT_BYTES];
	enum error_code code; // of the refusal that was told
	uint64_t until_ms;
};

struct snat_control_config {
	const char *host;
	struct data_plane *dp;
	struct addr_handles *handles; // of the process; this thread gives them
	// Sends a message to the leader; may fail while there is none.
	int (*send)(const struct message *m, void *user);
	void (*on_shortage)(const char *dip, const char *cause, void *user); // optional; no cause: it is over
	void (*on_role_notice)(const struct heard_notice *heard, void *user);
	void (*on_asked)(bool is_urgent, void *user); // a mux wants reports on the backends
	void *user;
};

struct snat_control {
	struct snat_control_config config;
	struct lease_set leases;
	struct snat_order_queue orders;
	bool is_up; // there is a leader
	bool worker_is_up; // what the worker was told of that
	bool has_unsaved_returns;
	bool has_refusals; // since the worker was last told to ask again
	bool needs_rebuild; // the worker has not been told to count the flows of the process before
	bool is_gone; // leases are suspended
	bool has_told_digest; // in its last subscription
	uint64_t lease_version;
	uint64_t seen_ms; // when there was a leader last
	uint64_t returns_repeated_ms;
	uint64_t events_until_ms; // up to here the events that were logged have used up their share
	uint64_t n_suppressed; // since the last line
	uint32_t n_shortages;
	struct snat_shortage shortages[SNAT_SHORTAGES_MAX];
	struct {
#define X(name, type, help) uint64_t name;
		SNAT_CONTROL_COUNTERS(X)
#undef X
	} counters;
};

void snat_control_init(struct snat_control *s, const struct snat_control_config *config, uint64_t now_ms);
void snat_control_fini(struct snat_control *s);

// What the process before left, which had seen a leader last `unseen_ms` ago. Only before the first update; without it the
// worker counts the flows that are there when it has the leases of the first whole update. ERR_NO_MEMORY.
NODISCARD int snat_control_load(struct snat_control *s, const struct snat_image *image, uint64_t unseen_ms,
                                uint64_t now_ms);

// What load takes, to be saved; for snat_image_fini. ERR_NO_MEMORY.
NODISCARD int snat_control_get(const struct snat_control *s, struct snat_image *ret_image);

// The worker goes over from one configuration (NULL: none) to the next: the flows of VMs that are gone with it end, and leases follow their DIPs to
// other shards. To be called just before. ERR_NO_MEMORY: nothing was changed.
NODISCARD int snat_control_on_vms(struct snat_control *s, const struct agent_config *before,
                                  const struct agent_config *next);

// A configuration is in the data plane: leases of DIPs that it has not any more end. ERR_NO_MEMORY: nothing was changed.
NODISCARD int snat_control_on_config(struct snat_control *s, const struct store *store);

// After the update's configuration is in the data plane. True in ret_is_changed when leases came or went. ERR_NO_MEMORY:
// nothing was changed, the update is to be had again as a whole.
NODISCARD int snat_control_on_update(struct snat_control *s, const struct update *u, bool *ret_is_changed);

void snat_control_on_reply(struct snat_control *s, const struct message *reply, uint64_t now_ms);
void snat_control_on_link(struct snat_control *s, bool is_up, uint64_t now_ms);

// The digest for a subscription that is about to be sent. `store` is NULL if the agent wants all its leases anyway. 0: it needs them all.
uint64_t snat_control_tell_digest(struct snat_control *s, const struct store *store);

// Takes what the worker has reported and sends what it asks for, in as few messages as possible.
void snat_control_on_reports(struct snat_control *s, uint64_t now_ms);

// What snat_control_get gave is in the file: returns that waited for that are sent.
void snat_control_on_saved(struct snat_control *s);

// Once a second or so: repeats returns, and suspends the leases after gone_s without a leader (0: never).
void snat_control_tick(struct snat_control *s, uint32_t gone_s, uint64_t now_ms);

// Gives the worker what waits for it. True when some of it had no room: call again soon.
bool snat_control_send_orders(struct snat_control *s);

// Its counters with their names.
enum {
	SNAT_CONTROL_N_COUNTERS = 0
#define X(name, type, help) +1
	SNAT_CONTROL_COUNTERS(X)
#undef X
};
void snat_control_read_counters(const struct snat_control *s, struct counter ret_values[SNAT_CONTROL_N_COUNTERS]);

// The blocks of the host's outside address follow from the configuration, and are given to the worker like leases. `before` may be NULL.
// The shortage of a DIP that has no SNAT any more ends. ERR_NO_MEMORY.
NODISCARD int snat_control_on_blocks(struct snat_control *s, const struct agent_config *before,
                                     const struct agent_config *next);
