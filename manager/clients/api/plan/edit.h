// Changes of muxes, hosts and addresses that depend on what was read (manager/core/tags/object_tag.h), and their arguments.
#pragma once

#include "manager/clients/api/plan/submit.h"
#include "manager/core/tags/object_tag.h"

#define EDIT_ATTEMPTS_MAX 32

#define ARGS_EDIT ARG_IF_VERSION, ARG_DRY_RUN, ARG_WAIT

typedef int edit_fn(struct api_call *call, json_t *args, json_t **ret_result);

// Repeats `attempt` while other writers come between its reading and its edit_submit, unless the caller gave "if_version".
NODISCARD int edit_run(struct api_call *call, json_t *args, edit_fn *attempt, json_t **ret_result);

// api_submit, if the object is still as call->state has it, and as "if_version" says.
NODISCARD int edit_submit(struct api_call *call, const json_t *args, struct object_key key, struct submission *s);

// Sets the ETag from call->state.
void edit_set_etag(struct api_call *call, struct object_key key);

// ---- arguments. A failure is ERR_INVALID, and begins with the field. An absent list is empty. ----

NODISCARD int edit_read_name(const json_t *args, const char *field, char ret_name[NAME_BYTES], struct error *err);
NODISCARD int edit_check_words(const json_t *args, const char *field, struct error *err); // a list of strings

// Up to two addresses; the others become unspecified. `too_many` is the sentence for more.
NODISCARD int edit_read_pair(const json_t *args, const char *field, const char *too_many, struct ip_addr ret_addrs[2],
                             struct error *err);

// A duration, as a number of seconds or a text like "15m". If it is absent, *seconds stays. A failure is a bad request.
NODISCARD int edit_read_seconds(struct api_call *call, json_t *args, const char *field, uint32_t least, uint32_t most,
                                uint32_t *seconds);
