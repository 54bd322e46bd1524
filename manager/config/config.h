// The configuration of ananta-manager:
//
//   { "id": 1, "data_dir": "/var/lib/ananta/manager",
//     "cluster": [ { "id": 1, "api": "10.0.0.11:7400", "raft": "10.0.0.11:7401" }, ... ],
//     "heartbeat_ms": 50, "election_ms": 500, "tls": "/etc/ananta/tls",
//     "issuer": { "dir": "/etc/ananta/issuer", "life_s": 604800, "grace_s": 3888000, "share": false },
//     "audit": { "max_mb": 256, "max_days": 90, "file": "/var/log/ananta/audit.jsonl", "syslog": false },
//     "backups": { "dir": "/var/lib/ananta/manager-backups", "max_mb": 4096 } }
//
// `cluster` is what a new cluster begins with, the same on every replica; who joins later lists itself and some of the others. `tls` is the directory of its certificate. The fields behind `cluster` may be left out.
#pragma once

#include "common/io/json/json_reader.h"
#include "common/tls/issuer.h"
#include "common/wire/message.h"
#include "manager/audit/audit_config.h"

#define MANAGER_PATH_BYTES 1024 // the Raft library's limit for a directory

// A file of this name in data_dir acts like --alone. The manager deletes it when the others are out of the cluster, or
// when it has a leader after all.
#define MANAGER_ALONE_NOTE "continue-alone"
#define MANAGER_REMOVED_NOTE "removed" // in data_dir: the manager has left its cluster for good
#define MANAGER_YIELDED_FILE "yielded.ananta" // in data_dir: a backup of the history that the manager has given up

struct manager_config {
	uint64_t id;
	char data_dir[MANAGER_PATH_BYTES];
	uint32_t n_replicas;
	struct replica_info replicas[REPLICAS_MAX]; // this one too
	uint32_t heartbeat_ms;
	uint32_t election_ms;
	uint32_t schema_known; // by the program (common/model/schema.h); not from the file
	char tls_dir[CREDENTIALS_DIR_BYTES];
	struct issuer issuer;
	bool shares_issuer; // with managers that join by a token
	struct audit_config audit;
	struct {
		char dir[BACKUPS_DIR_BYTES];
		bool is_default_dir; // data_dir with "-backups" appended, so that a loss of data_dir spares it
		uint32_t max_mb;
	} backups;
	// From the record of `init` or `join` beside the file:
	bool is_of_site;
	bool may_found; // `init` has begun on this machine, and has not made the site yet
};

// ERR_IO, ERR_INVALID, ERR_LIMIT with the field and what is right.
NODISCARD int manager_config_read_file(const char *path, struct manager_config *ret_config, struct error *err);
NODISCARD int manager_config_read(json_t *root, struct manager_config *ret_config, struct error *err);

// NULL when there is none.
const struct replica_info *manager_config_lookup(const struct manager_config *c, uint64_t id);
