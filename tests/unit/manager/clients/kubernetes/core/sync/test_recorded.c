// Replays the watches of a real API server, which tests/kubernetes/test_recording.py records. They include the results of the controller's writes.
#include "manager/clients/kubernetes/decode/decode.h"
#include "tests/unit/manager/clients/kubernetes/core/sync/world.h"

static const char *text_of(const json_t *object, const char *key)
{
	return json_string_value(json_object_get(object, key));
}

static void deliver(const json_t *event)
{
	const json_t *object = json_object_get(event, "object");
	const bool is_deleted = strcmp(text_of(event, "type"), "DELETED") == 0;
	struct error err;
	if (strcmp(text_of(object, "kind"), "Service") == 0) {
		struct kube_service *service;
		ck_assert_int_eq(kube_service_decode(object, &service, &err), 0);
		kube_sync_on_service(world.sync, service, is_deleted);
	} else if (strcmp(text_of(object, "kind"), "Node") == 0) {
		struct kube_node *node;
		ck_assert_int_eq(kube_node_decode(object, &node, &err), 0);
		kube_sync_on_node(world.sync, node, is_deleted);
	} else {
		struct kube_slice *slice;
		ck_assert_int_eq(kube_slice_decode(object, &slice, &err), 0);
		kube_sync_on_slice(world.sync, slice, is_deleted);
	}
}

static void work(void)
{
	while (world_take()) {
		if (world.request != NULL)
			world_end_request(FATE_DONE);
		else if (world.check != NULL)
			world_end_check();
		else
			kube_sync_on_written(world.sync, world.writes[--world.n_writes].write, true, world.now);
	}
}

static void expect_word(const char **rest, const char *word)
{
	const size_t n = strcspn(*rest, " ");
	ck_assert_msg(n == strlen(word) && strncmp(*rest, word, n) == 0, "got %s instead of \"%s\"", word, *rest);
	*rest += n + strspn(*rest + n, " ");
}

static void expect_vips(const char *rest)
{
	char text[IP_ADDR_TEXT_BYTES];
	for (uint32_t i = 0; i < managers_store()->vips.n; i++) {
		const struct vip_config *vip = store_vip(managers_store(), i);
		expect_word(&rest, strrchr(vip->name, '/') + 1);
		expect_word(&rest, ip_addr_format(&vip->vip, text));
		for (const struct endpoint *e = vip->endpoints; e < vip->endpoints + vip->n_endpoints; e++) {
			expect_word(&rest, e->name);
			for (uint32_t k = 0; k < e->n_dips; k++)
				expect_word(&rest, ip_addr_format(&e->dips[k].dip, text));
		}
	}
	ck_assert_str_eq(rest, "");
}

static void replay(bool works_after_each_event)
{
	FILE *file = fopen(RECORDED, "r");
	ck_assert_ptr_nonnull(file);
	world_begin(0);
	world.n_nodes = API_NODES; // their DIPs include those of the recording
	managers_set_pool("public", "203.0.113.16-203.0.113.199", "prod");
	world_run(0);
	uint32_t n_steps = 0;
	for (json_t *line; (line = json_loadf(file, JSON_DISABLE_EOF_CHECK, NULL)) != NULL; json_decref(line)) {
		const char *step = text_of(line, "step");
		if (step == NULL)
			deliver(line);
		if (step != NULL || works_after_each_event)
			work();
		if (step == NULL)
			continue;
		expect_vips(text_of(line, "vips"));
		ck_assert_msg(kube_sync_is_in_sync(world.sync),
		              "after %s, the controller wants another status than the recorded one", step);
		n_steps++;
	}
	ck_assert_uint_eq(n_steps, 9);
	ck_assert_int_eq(fclose(file), 0);
	world_end();
}

START_TEST(recorded_events_give_the_expected_vips_and_statuses)
{
	replay(true);
}
END_TEST

START_TEST(so_do_they_in_bursts)
{
	replay(false);
}
END_TEST

SUITE_MAIN("kubernetes-sync-recorded", recorded_events_give_the_expected_vips_and_statuses, so_do_they_in_bursts)
