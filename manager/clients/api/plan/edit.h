// Changes of muxes, hosts and addresses that depend on what was read (manager/core/tags/object_tag.h), and their arguments.
#pragma once

#include "manager/clients/api/plan/submit.h"
#include "manager/core/tags/object_tag.h"

#define EDIT_ATTEMPTS_MAX 32

#define ARGS_EDIT ARG_IF_VERSION, ARG_DRY_RUN, ARG_WAIT

typedef int edit_fn(struct api_call *call, json_t *args, json_t **ret_result);

// Runs `attempt`, and repeats it whenever another writer comes between its read and its edit_submit, unless the caller
// gave "if_version".
NODISCARD int edit_run(struct api_call *call, json_t *args, edit_fn *attempt, json_t **ret_result);

// Submits like api_submit, on condition that the object `key` is still as call->state has it, and matches the argument
// "if_version".
NODISCARD int edit_submit(struct api_call *call, const json_t *args, struct object_key key, struct submission *s);

// Sets the call's ETag to that of the object `key` in call->state.
void edit_set_etag(struct api_call *call, struct object_key key);

// ---- arguments. A failure is ERR_INVALID, and begins with the field. An absent list is empty. ----

NODISCARD int edit_read_name(const json_t *args, const char *field, char ret_name[NAME_BYTES], struct error *err);
// Checks that the argument `field` is a list of strings.
NODISCARD int edit_check_words(const json_t *args, const char *field, struct error *err);

// Reads a list of up to two addresses, and sets the remaining entries of `ret_addrs` to the unspecified address.
// `too_many` is the error's sentence for a longer list.
NODISCARD int edit_read_pair(const json_t *args, const char *field, const char *too_many, struct ip_addr ret_addrs[2],
                             struct error *err);

// Reads a duration, given as a number of seconds or as a text like "15m". Leaves *seconds unchanged if the argument is
// absent. A failure is marked as a bad request.
NODISCARD int edit_read_seconds(struct api_call *call, json_t *args, const char *field, uint32_t least, uint32_t most,
                                uint32_t *seconds);

// Reads a list of at most `most` ports and protocols, such as "22", "500/udp", "icmp" or "all".
NODISCARD int edit_read_ports(const json_t *args, const char *field, uint32_t most, struct open_port *ret_ports,
                              uint32_t *ret_n, struct error *err);
