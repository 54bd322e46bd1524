// The verbs of `anantactl cluster` that have files of their own.
#pragma once

#include "manager/clients/cli/shell/command.h"

// The commands that change who is a member.
enum status member_add(struct cli *cli, const char *operand);
enum status member_remove(struct cli *cli, const char *operand);
enum status member_transfer(struct cli *cli, const char *operand);

// Those that move the whole state.
enum status backup_write(struct cli *cli, const char *operand);
enum status backup_restore(struct cli *cli, const char *operand);
enum status backup_print(struct cli *cli, const char *operand);

// The work of `cluster remove`, `backup` and `restore`, for other commands. They follow cli_connect.
NODISCARD int member_take_out(struct cli *cli, uint64_t id, uint64_t *ret_leader, struct error *err);
NODISCARD int backup_save(struct cli *cli, const char *path, struct error *err);
NODISCARD int backup_load(struct cli *cli, const char *path, struct error *err);

struct backup_facts {
	uint64_t cluster_id;
	uint64_t last_manager; // the highest number that a manager had
	uint32_t n_vips;
	struct lineage managers; // has only those
};

// Reads a backup, and makes sure that this release can restore it.
NODISCARD int backup_inspect(const char *path, struct backup_facts *ret_facts, struct error *err);
