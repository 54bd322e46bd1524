#include "manager/clients/api/base/acks.h"

static json_t *make_json(const struct wait_reply *r)
{
	json_t *behind = json_array();
	json_t *away = json_array();
	for (uint32_t i = 0; i < r->n_laggards; i++) {
		const struct laggard *l = &r->laggards[i];
		json_t *node = json_pack("{s:s, s:s}", "role", l->role == ROLE_MUX ? "mux" : "host", "name", l->name);
		if (l->is_connected)
			json_object_set_new(node, "version", json_integer((json_int_t)l->version));
		json_array_append_new(l->is_connected ? behind : away, node);
	}
	return json_pack("{s:b, s:i, s:i, s:i, s:o, s:o}", "done", (int)r->is_done, "acknowledged", (int)r->n_acked,
	                 "n_behind", (int)r->n_late, "n_not_connected", (int)r->n_away, "behind", behind, "not_connected",
	                 away);
}

int acks_wait(struct client *c, uint64_t version, uint32_t timeout_ms, json_t *result, struct error *err)
{
	struct wait_reply reply = {};
	if (client_wait(c, version, timeout_ms, &reply, err) != 0) {
		err->code = ERR_TIMEOUT;
		return error_prefix(err, "the change is committed (version %llu), but its acknowledgements are unknown: ",
		                    (unsigned long long)version);
	}
	json_object_set_new(result, "wait", make_json(&reply));
	return 0;
}
