// The operations on muxes and hosts, for their rows.
#pragma once

#include "manager/clients/api/addresses/drain_progress.h"
#include "manager/clients/api/plan/edit.h"

int nodes_list_muxes(struct api_call *call, json_t *args, json_t **ret_result);
int nodes_show_mux(struct api_call *call, json_t *args, json_t **ret_result);
// Changes the addresses with which a mux may subscribe.
int nodes_set_mux(struct api_call *call, json_t *args, json_t **ret_result);
int nodes_remove_mux(struct api_call *call, json_t *args, json_t **ret_result);
int nodes_drain_mux(struct api_call *call, json_t *args, json_t **ret_result);
int nodes_show_mux_drain(struct api_call *call, json_t *args, json_t **ret_result);
int nodes_undrain_mux(struct api_call *call, json_t *args, json_t **ret_result);
int nodes_list_hosts(struct api_call *call, json_t *args, json_t **ret_result);
int nodes_show_host(struct api_call *call, json_t *args, json_t **ret_result);
// Changes a host's addresses or rights.
int nodes_set_host(struct api_call *call, json_t *args, json_t **ret_result);
// Gives a host a further prefix for its VMs, or takes one away, together with the right to attach its addresses.
int nodes_edit_prefixes(struct api_call *call, json_t *args, json_t **ret_result);
int nodes_remove_host(struct api_call *call, json_t *args, json_t **ret_result);
int nodes_drain_host(struct api_call *call, json_t *args, json_t **ret_result);
int nodes_show_host_drain(struct api_call *call, json_t *args, json_t **ret_result);
int nodes_undrain_host(struct api_call *call, json_t *args, json_t **ret_result);
int nodes_list_servers(struct api_call *call, json_t *args, json_t **ret_result);
int nodes_drain_server(struct api_call *call, json_t *args, json_t **ret_result);
int nodes_show_server_drain(struct api_call *call, json_t *args, json_t **ret_result);
int nodes_undrain_server(struct api_call *call, json_t *args, json_t **ret_result);

// ---- what they share ----

static inline const char *node_noun(enum object_kind kind)
{
	return kind == OBJECT_MUX ? "mux" : "host";
}

// Builds the key of the mux or host that the argument "name" names. An invalid name is a bad request.
NODISCARD int node_read_key(struct api_call *call, const json_t *args, enum object_kind kind,
                            struct object_key *ret_key);

// Builds the key like node_read_key, and replaces call->state with the node and, for a host, its grant, as far as they
// exist.
NODISCARD int node_fetch(struct api_call *call, const json_t *args, enum object_kind kind, struct object_key *ret_key);

// Reports in call->err that this mux or host is unknown. Returns ERR_NOT_FOUND.
int node_refuse_unknown(struct api_call *call, const struct object_key *key);

// Returns the result of a change to a node, in the shape MuxChange or HostChange.
json_t *node_make_change(const struct submission *s, const char *what, const struct object_key *key);
