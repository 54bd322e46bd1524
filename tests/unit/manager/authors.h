// One cluster's state, and commands to it in the name of a certificate.
#pragma once

#include <string.h>

#include "common/base/memory.h"
#include "common/wire/changes.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/objects.h"

static struct cluster_state state;
static struct error err;
static uint64_t now_ms;

static inline struct identity identity_of(const char *text)
{
	struct identity who;
	ck_assert_int_eq(identity_parse(text, &who, NULL), 0);
	return who;
}

// By way of its bytes, as a replica gets it. Takes the command.
static inline int apply(const char *author, struct state_command *command)
{
	struct apply_result result;
	struct state_command read;
	uint8_t *bytes;
	size_t n;
	command->time_ms = now_ms += 1000;
	(void)text_copy(command->author, sizeof command->author, author);
	ck_assert_int_eq(command_encode(command, &bytes, &n), 0);
	ck_assert_msg(command_decode(bytes, n, &read, &err) == 0, "%s", err.text);
	err = (struct error){ 0 };
	const int code = cluster_state_apply(&state, &read, &result, &err);
	if (code == 0)
		apply_result_fini(&result);
	memory_free(bytes);
	state_command_fini(&read);
	state_command_fini(command);
	return code;
}

static inline int say(const char *author, const char *text)
{
	struct state_command command = command_of(0, text);
	return apply(author, &command);
}

static inline int put(const char *author, struct change c)
{
	struct state_command command = { 0 };
	ck_assert_int_eq(change_list_append(&command.changes, &c), 0);
	return apply(author, &command);
}

#define ALLOWED(call) ck_assert_msg((call) == 0, "%s", err.text)
#define REFUSED(call, wanted, words)                                     \
	do {                                                                 \
		ck_assert_msg((call) == (wanted), "%d: %s", err.code, err.text); \
		ck_assert_msg(strstr(err.text, words) != NULL, "%s", err.text);  \
	} while (0)
#define DENIED(call, words) REFUSED(call, ERR_DENIED, words)
