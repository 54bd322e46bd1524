// The verbs of `anantactl cluster` that have files of their own.
#pragma once

#include "manager/clients/cli/cluster/old_certificates.h"
#include "manager/clients/cli/shell/command.h"

// Runs `cluster add`: registers a manager, and waits until it has a vote.
enum status member_add(struct cli *cli, const char *operand);
// Runs `cluster remove`: removes a manager, and waits until it has left.
enum status member_remove(struct cli *cli, const char *operand);
// Transfers the leadership to the manager in `operand`, or to any other if that is NULL, and waits until it leads.
enum status member_transfer(struct cli *cli, const char *operand);

// Runs `cluster backup`: saves the whole state to a file, or to standard output for "-".
enum status backup_write(struct cli *cli, const char *operand);
// Runs `cluster restore`: loads the whole state from a backup file.
enum status backup_restore(struct cli *cli, const char *operand);
// Prints the configuration in a backup file as JSON.
enum status backup_print(struct cli *cli, const char *operand);

// Removes a manager and waits until it has left, as `cluster remove` does. Call cli_connect first.
NODISCARD int member_take_out(struct cli *cli, uint64_t id, uint64_t *ret_leader, struct error *err);
// Saves the whole state to a file, as `cluster backup` does. Call cli_connect first.
NODISCARD int backup_save(struct cli *cli, const char *path, struct error *err);
// Restores the whole state from a file, as `cluster restore` does. Call cli_connect first.
NODISCARD int backup_load(struct cli *cli, const char *path, enum old_certificates choice, struct error *err);

struct backup_facts {
	uint64_t cluster_id;
	uint64_t last_manager; // the highest number that a manager had
	uint32_t n_vips;
	struct lineage managers; // has only those
};

// Reads a backup, and makes sure that this release can restore it.
NODISCARD int backup_inspect(const char *path, struct backup_facts *ret_facts, struct error *err);
