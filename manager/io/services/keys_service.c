// The cluster's keys (common/model/cluster_keys.h) at the leader: each next step is proposed when its time has come and all have the
// last one. Who is not connected is waited for only while a new leadership lets them come: it gets the keys before anything else that
// it is told, and what it signs or hears meanwhile counts as lost.
#include "manager/io/services/keys_service.h"

#include "common/base/check.h"
#include "common/io/os/log.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/node.h"
#include "manager/io/services/wait_service.h"

// The cluster's keys, and who has them.
struct keys_service {
	bool is_proposed; // a step is under way
	uint64_t version; // with which the last step came, or this leadership began
};

static struct cluster_key make_key(bool has_node_key)
{
	struct cluster_key key = { .node.is_set = has_node_key };
	CHECK(uv_random(NULL, NULL, key.bytes, sizeof key.bytes, 0, NULL) == 0);
	CHECK(!has_node_key || uv_random(NULL, NULL, key.node.bytes, sizeof key.node.bytes, 0, NULL) == 0);
	return key;
}

struct cluster_keys keys_service_make(bool has_node_keys)
{
	const struct cluster_key fresh[2] = { make_key(has_node_keys), make_key(has_node_keys) };
	return cluster_keys_begin(fresh);
}

static void begin(struct server *s)
{
	*s->keys = (struct keys_service){ .version = s->machine.state.store.version };
}

static void on_applied(struct server *s, const struct change_list *changes, const struct apply_result *result)
{
	for (uint32_t i = 0; i < changes->n; i++)
		if (changes->items[i].key.kind == OBJECT_KEYS && result->is_changed)
			s->keys->version = result->version;
}

static void on_ack(struct node *node)
{
	node->server->has_updates |= node->server->machine.state.store.keys.n_hasty > 0;
}

static void on_step(const struct error *err, uint64_t result, void *user)
{
	struct server *s = user;
	s->keys->is_proposed = false;
	if (err->code != 0 && err->code != ERR_NOT_LEADER && err->code != ERR_CONFLICT) // it is tried again in a second
		log_warn("keys-not-changed", "text=\"%s\"", err->text);
}

static void step(struct server *s)
{
	const struct store *store = &s->machine.state.store;
	uint64_t now_ms = server_state_ms(s);
	const bool wants_node_keys = store_enforces_ownership(store);
	const bool are_of_other_kind = store->keys.n_hasty == 0 && (store->keys.signing.node.is_set != wants_node_keys ||
	                                                            store->keys.other.node.is_set != wants_node_keys);
	if (s->keys->is_proposed || !store->has_keys ||
	    !(are_of_other_kind || cluster_keys_are_due(&store->keys, store->settings.keys_rotate_s, now_ms)) ||
	    !wait_service_is_done(s, s->keys->version))
		return;
	const struct cluster_key fresh = make_key(wants_node_keys);
	struct change put = { .key.kind = OBJECT_KEYS }; // without keys: the wish for new ones
	struct state_command command = { .changes = { .n = 1, .capacity = 1, .items = &put } };
	struct error err = { 0 };
	if (!are_of_other_kind)
		put.keys = cluster_keys_step(&store->keys, &fresh);
	s->keys->is_proposed = true;
	if (server_propose(s, &command, on_step, s, &err) != 0)
		on_step(&err, 0, s);
}

const struct service keys_service_hooks = {
	SERVICE_STATE(keys), .begin = begin, .step = step, .applied = on_applied, .node_ack = on_ack, .second = step,
};
