// One replica of a state machine that Raft replicates: commands go in anywhere the leader is, come out everywhere in the
// same order. Hides the Raft library (0.22, libuv backend) and its rules completely; nothing else includes its headers.
//
//   FOLLOWER --elected--> LEADER, waits until an entry of its own term is applied --> LEADS (on_leadership(true))
//       ^                                                                                |
//       `------------- another leader, or no word from a majority (on_leadership(false)) '
//
// What is acknowledged (code 0) is on the disks of a majority. Order of calls: commands are submitted from the loop's
// prepare phase, never from inside a callback of the library, which does not bear that.
//
// The leader reads each command back before it proposes it, and says so in the entry (padded.h): what is in the log some program could read.
// A replica that cannot carry out such an entry, for want of memory or because a newer program wrote it, ends itself: to skip it would make it
// differ from the others for ever; started again, it goes on from its disk. Snapshots are read back before they are stored, too: those of this
// replica, and those that another one sends (docs/adr/011-entries-that-cannot-be-read.md).
// Threads: that of its uv loop, but for the work on snapshots. Full: REPLICA_PENDING_MAX commands wait; more are refused (ERR_LIMIT).
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <uv.h>

#include "common/base/error.h"
#include "common/tls/credentials.h"

#define REPLICA_COMMAND_MAX_BYTES \
	((1u << 20) - 1024) // each of its changes also fits into a message to muxes and agents
#define REPLICA_PENDING_MAX 1024
#define REPLICA_PENDING_MAX_BYTES (64u << 20)
#define REPLICA_MEMBERS_MAX 9

// A note in data_dir: the replica drops its log at the start, and calls no election until it has the leader's.
#define REPLICA_COPY_NOTE "copies-log"
// Beside that note: no leader has sent its log, so a site's manager waits for a leader or a repair before it starts.
#define REPLICA_STALLED_NOTE "awaits-leader"

struct replica;

struct replica_member {
	uint64_t id; // not 0
	const char *address; // of its Raft port: ADDRESS:PORT
	bool stands_by; // see membership_plan.h
	bool yields; // likewise
};

// A command in the log.
struct replica_entry {
	const uint8_t *bytes; // borrowed; NULL: nothing that replica_propose has written
	size_t n;
	uint64_t index;
	bool is_checked; // the leader that proposed it could read it
};

struct replica_machine {
	// Applies a command: 0 and the state's version, or a refusal that is the same on every replica. ERR_NO_MEMORY,
	// ERR_MALFORMED and ERR_VERSION end the program.
	int (*apply)(const struct replica_entry *entry, uint64_t *ret_version, struct error *err, void *user);
	// A snapshot is taken in three steps, one snapshot at a time. `freeze` keeps the present state, `snapshot` encodes that on another
	// thread into memory of memory_*, and `thaw` (may be NULL) lets it go. ERR_NO_MEMORY.
	int (*freeze)(void *user);
	int (*snapshot)(uint8_t **ret_bytes, size_t *ret_n, void *user);
	void (*thaw)(void *user);
	bool (*is_busy)(void *user); // a snapshot would cost less later, so it may wait a while. May be NULL
	// Returns the index of an entry that a snapshot must cover as soon as possible, or 0. May be NULL.
	uint64_t (*snapshot_due_index)(void *user);
	// `restore` replaces the state. A leader's snapshot passes two steps before, which may both be NULL: `shed` says that no command
	// will be applied to the present state any more, and `load` checks and decodes the bytes on another thread.
	void (*shed)(void *user);
	int (*load)(const uint8_t *bytes, size_t n, struct error *err, void *user);
	int (*restore)(const uint8_t *bytes, size_t n, struct error *err, void *user);
	// Can these be read, a command that is about to be proposed, a snapshot that is about to be stored? ERR_MALFORMED, ERR_VERSION: no.
	// NULL: nobody looks, and the entries do not say that they were checked. check_snapshot runs on another thread.
	int (*check_command)(const uint8_t *bytes, size_t n, struct error *err, void *user);
	int (*check_snapshot)(const uint8_t *bytes, size_t n, struct error *err, void *user);
	void (*on_bad_snapshot)(const struct error *err, void *user); // its own, which was not stored. May be NULL
	void (*on_leadership)(bool leads, void *user);
	void (*on_read_barrier)(uint64_t number, void *user); // this read barrier is there, and all before it. May be NULL.
	void *user;
};

// One that Raft has, as its last entry about members says.
struct replica_server {
	uint64_t id;
	bool votes; // else it is being brought up to date
	bool is_standby;
	bool may_be_empty; // this replica leads, and has had no acknowledgement from it
	char address[64];
};

// How an empty data_dir begins.
enum replica_birth {
	REPLICA_JOINS, // without members: it waits until a leader takes it in, and has no say before
	REPLICA_FORMS, // a new cluster of the members given; they all must begin so, and only once
	REPLICA_FOUNDS, // a new cluster of this replica alone
};

struct conn;

// May the peer of this connection at the Raft port be heard? `id`: of its certificate; 0: it is no manager. is_open: it was let in before.
typedef bool (*replica_admits_fn)(const struct conn *c, uint64_t id, bool is_open, void *user);

struct replica_config {
	uint64_t id;
	struct credentials *credentials; // of this manager; a reference is taken
	const char *data_dir; // made, with its parents, when it is not there; one replica at a time holds it
	uint32_t n_members;
	struct replica_member members[REPLICA_MEMBERS_MAX]; // of a new cluster, and in any case this one
	enum replica_birth birth;
	bool is_alone; // the others are lost: goes on from its log as the only member
	uint32_t heartbeat_ms;
	uint32_t election_ms; // at least 5 heartbeats
	uint32_t snapshot_threshold; // entries between snapshots, or 64 MB of them; 0: 65536, and the replicas take turns
	uint32_t snapshot_trailing; // entries kept behind a snapshot, for followers that are late; 0: 4096
	replica_admits_fn admits; // NULL: every manager is
	// May a connection to or from this replica be used? After a rollback, Raft would take two different logs for
	// equal. NULL: always
	bool (*may_link)(uint64_t id, void *user);
	void (*on_unlink)(uint64_t id, void *user); // such a connection has ended. May be NULL
	// A leader has another entry in place of one that was committed, so a disk has gone back in time. The replica
	// cannot follow that leader until it has dropped its log (REPLICA_COPY_NOTE). May be NULL
	void (*on_contradicted)(uint64_t leader, void *user);
	void (*on_copy_stalled)(void *user); // it has dropped its log, and has long had no leader. May be NULL
	void *user; // of these five
	struct replica_machine machine;
};

// Starts: restores from the disk, listens, joins the others. Who is a member is in the log.
// ERR_IO with what and why, ERR_CONFLICT when data_dir belongs to another replica, or knows it at another address, ERR_NO_MEMORY. After a
// failure the loop must still run until it has nothing to do.
NODISCARD int replica_create(uv_loop_t *loop, const struct replica_config *config, struct replica **ret_replica,
                             struct error *err);

// Stops; pending proposals fail before it returns. on_stopped (may be NULL) is called when everything is closed and freed.
// Not from inside a callback of the replica.
void replica_stop(struct replica *r, void (*on_stopped)(void *user), void *user);

// What a proposal came to: err->code 0 and the state's version, or the refusal. ERR_TIMEOUT: leadership was lost meanwhile,
// it may have happened or not.
typedef void (*replica_result_fn)(const struct error *err, uint64_t version, void *user);

// Proposes a command (copied). On 0 the result follows, never from inside this call. ERR_NOT_LEADER, ERR_LIMIT, ERR_NO_MEMORY, and what
// check_command says: no result follows.
NODISCARD int replica_propose(struct replica *r, const uint8_t *bytes, size_t n, replica_result_fn on_result,
                              void *user, struct error *err);

uint32_t replica_n_pending(const struct replica *r); // proposals that have no result yet

// Lets Raft send and receive, in the middle of long work of the machine or the program. Of the callbacks only `admits`,
// `may_link`, `on_unlink` and `on_contradicted` are called.
// Afterwards this replica may no longer lead, but replica_term is as before. False: Raft cannot run now.
bool replica_yield(struct replica *r);

// Do proposals wait that were not submitted yet? They are in the next prepare phase.
bool replica_has_waiting(const struct replica *r);

// Does this replica lead, with all entries of earlier terms applied?
bool replica_leads(const struct replica *r);

// A leader that was replaced may not know it yet, and answer from a state that is old. So it proves that it leads, by a commit
// that begins after the question: on_read_barrier tells when the read barrier of this number is there. All who ask meanwhile share the next one.
// Never from inside this call; and not at all when leadership is lost before (on_leadership(false)).
// While nothing can be written (full disks) the word of a majority during REPLICA_READ_BARRIER_ELECTIONS election timeouts is enough, too.
#define REPLICA_READ_BARRIER_ELECTIONS 3
uint64_t replica_ask_read_barrier(struct replica *r);
uint64_t replica_proven_us(
	const struct replica *r); // until when (uv_hrtime) it certainly led: when the last read barrier began

// While this replica leads, Raft's members become these, one after the other; 0: whoever there is stays. What has not been reached
// when leadership ends is the next leader's to go on with.
void replica_want_members(struct replica *r, uint32_t n, const struct replica_member *members);

// Into an array of REPLICA_SERVERS_MAX; how many. 0: it waits to be taken in.
#define REPLICA_SERVERS_MAX (2 * REPLICA_MEMBERS_MAX)
uint32_t replica_get_servers(const struct replica *r, struct replica_server *ret_servers);

uint64_t replica_lone_voter(const struct replica *r); // by its own log; 0: there are several, or none
uint64_t replica_members_index(const struct replica *r); // of its last entry about members

// Is it a voter, or the standby of a lone voter? Not while it joins, or copies the log anew.
bool replica_is_established(const struct replica *r);

// Begins to hand leadership over, to 0: to whoever is ready. When the other does not take over within the election timeout,
// this one goes on. ERR_NOT_LEADER, ERR_NOT_FOUND, ERR_CONFLICT.
NODISCARD int replica_hand_over(struct replica *r, uint64_t to, struct error *err);

// Asks `admits` again about each open connection.
void replica_review_peers(struct replica *r);

// A live connection to this replica, or from it; NULL: there is none.
const struct conn *replica_conn_of(const struct replica *r, uint64_t id);

uint64_t replica_leader_id(const struct replica *r); // 0: none known
uint64_t replica_leader_heard_ms(
	const struct replica *r); // the last word of another leader, by the loop's time; 0: none known
uint64_t replica_term(const struct replica *r);
uint64_t replica_applied_index(const struct replica *r);
uint64_t replica_last_index(const struct replica *r); // of its log, applied or not
uint64_t replica_last_term(const struct replica *r); // of that entry
uint64_t replica_log_room_bytes(const struct replica *r); // allotted ahead on the disk
