// The life of a Service, and what lists, errors and restarts must not do to it.
#include "tests/unit/manager/clients/kubernetes/core/sync/world.h"

#define FIRST "198.18.0.1"

static void move_pod(struct service *v, uint32_t node)
{
	memset(v->pods, 0, sizeof v->pods);
	v->pods[node] = 1;
	api_save_pods(v);
}

static void force_away(struct service *v)
{
	v->object.has_finalizer = false;
	api_delete(v);
}

START_TEST(a_service_costs_one_command_one_write_and_one_event)
{
	world_begin(POD_NODES);
	struct service *v = world_add(0);
	ASSERT_SERVED(v, FIRST, "Ready");
	ck_assert(v->object.has_finalizer && v->object.condition.is_true && kube_sync_is_in_sync(world.sync));
	world_run(5 * RELIST_S);
	ck_assert(world.counts.commands == 1 && world.counts.writes == 1 && world.counts.events == 1);
	api_delete(v);
	world_run(0);
	ck_assert(!v->exists);
	ASSERT_VIPS(0);
	world_end();
}
END_TEST

static bool keeps_vip(void)
{
	return store_vip(managers_store(), 0)->endpoints[0].as_is;
}

START_TEST(no_client_comes_before_kube_proxy_has_the_rules_for_it)
{
	for (int restarts = 0; restarts < 2; restarts++) {
		world_begin(POD_NODES);
		world.has_servers = true;
		world.config.proxy_delay_us = 10000000;
		world_restart();
		world_run(1);
		struct service *v = world_add(0);
		world_run(9);
		ASSERT_VIPS(1);
		ck_assert_str_eq(address(v), ""); // the node port may not work yet
		world_run(2);
		ASSERT_SERVED(v, FIRST, "Ready");
		world_run(7);
		ck_assert(!keeps_vip()); // the address may not work yet
		if (restarts)
			world_restart();
		world_run(3);
		ck_assert(keeps_vip() && kube_sync_is_in_sync(world.sync));
		ck_assert_str_eq(store_vip(managers_store(), 0)->endpoints[0].name, "tcp-1000");
		world_end();
	}
}
END_TEST

START_TEST(the_address_waits_for_a_mux_but_not_for_pods)
{
	world_begin(POD_NODES);
	struct service *v = api_draft(0);
	v->pods[0] = 0;
	world.has_no_mux = true;
	api_save(v);
	world_run(100);
	ASSERT_SERVED(v, "", "NotServed");
	ck_assert_uint_eq(world.counts.events, 1);
	world.has_no_mux = false;
	world_run(4);
	ASSERT_SERVED(v, FIRST, "NoEndpoints");
	world.has_no_mux = true;
	world_restart();
	move_pod(v, 1);
	world_run(0);
	ASSERT_SERVED(v, FIRST, "Ready");
	world_end();
}
END_TEST

START_TEST(nothing_happens_while_a_list_is_partial_or_another_replica_leads)
{
	world_begin(POD_NODES);
	struct service *v = world_add(0);
	world_add(1);
	for (enum kube_source source = 0; source < KUBE_SOURCE_MANAGERS; source++) {
		move_pod(v, 1 + source % (POD_NODES - 1));
		api_list(world.sync, source, 1);
		world_deliver();
		ck_assert(!world_take());
		kube_sync_list_abort(world.sync, source, world.now);
		ck_assert(!world_take());
		world_relist(source);
		world_run(0);
		assert_leads_to_pods(v);
	}
	move_pod(v, 0);
	world_restart();
	world_begin_list();
	world_end_list(false);
	ck_assert(!world_take());
	kube_sync_on_leadership(world.sync, false);
	world_begin_list();
	world_end_list(true);
	ck_assert(!world_take());
	kube_sync_on_leadership(world.sync, true);
	ck_assert(!world_take());
	world_run(0);
	ck_assert(world.counts.changes == 1 && world.counts.writes == 0);
	world_end();
}
END_TEST

START_TEST(what_left_while_the_controller_was_down_is_pruned)
{
	world_begin(POD_NODES);
	struct service *v[] = { world_add(0), world_add(1), world_add(2), world_add(3) };
	force_away(v[0]);
	api_delete(v[1]);
	v[2]->object.is_load_balancer = false;
	v[3]->class = "example.com/other";
	v[3]->ingress[0].addr = addr_of("192.0.2.1");
	world_restart();
	world_run(0);
	ASSERT_VIPS(0);
	for (int i = 1; i < 4; i++)
		ck_assert(!v[i]->object.has_finalizer && !v[i]->object.condition.is_present);
	ck_assert_str_eq(address(v[3]), "192.0.2.1");
	world_end();
}
END_TEST

START_TEST(a_mistyped_class_takes_no_service_down)
{
	world_begin(POD_NODES);
	struct service *v = world_add(0);
	const struct ip_addr addr = v->ingress[0].addr;
	world.config.class = "ananta.io/load-balanser";
	world.counts = (struct world_counts){ 0 };
	world_restart();
	world_run(2 * RELIST_S);
	ck_assert(world.counts.changes == 0 && world.counts.writes == 0);

	v->pods[1] = 2;
	api_save_pods(v);
	world_save(v);
	ck_assert(v->object.n_ingress == 1 && ip_addr_equal(&v->ingress[0].addr, &addr));
	assert_leads_to_pods(v);
	ck_assert_str_eq(address(world_add(1)), "");

	api_delete(v);
	world_run(0);
	ASSERT_VIPS(0);
	ck_assert(!v->exists);
	world_end();
}
END_TEST

START_TEST(the_finalizer_of_a_controller_of_another_class_stays)
{
	world_begin(POD_NODES);
	struct service *v = api_draft(0);
	v->class = "example.com/other";
	v->object.has_finalizer = true;
	world_save(v);
	api_delete(v);
	world_run(0);
	ck_assert_uint_eq(world.counts.writes, 0);
	world_end();
}
END_TEST

START_TEST(a_deletion_ends_the_wait_for_a_quota)
{
	world_begin(POD_NODES);
	managers_set_quota(QUOTA_ENDPOINTS, 1);
	struct service *v[] = { world_add(0), world_add(1) };
	world_run(100);
	api_delete(v[0]);
	world_run(0);
	ASSERT_SERVED(v[1], "198.18.0.2", "Ready");
	world_end();
}
END_TEST

START_TEST(the_vips_of_another_cluster_stay_unless_it_was_rebuilt)
{
	world_begin(POD_NODES);
	struct service *gone = world_add(0);
	world_add(1);
	force_away(gone);
	struct service *v = api_draft(1);
	api_save(v);
	strcpy(world.mapping.cluster_uid, "second");
	world_restart();
	world_run(2 * RELIST_S);
	ASSERT_SERVED(v, "", "ForeignVIP");
	ck_assert(world.counts.commands == 0 && kube_sync_stats(world.sync).n_foreign_vips == 2);
	world.config.is_rebuilt = true;
	world_restart();
	world_run(0);
	ASSERT_SERVED(v, "198.18.0.2", "Ready");
	ASSERT_VIPS(1);
	world_end();
}
END_TEST

START_TEST(a_vip_that_was_taken_over_since_the_last_list_is_not_deleted)
{
	world_begin(POD_NODES);
	struct service *v = world_add(0);
	struct vip_config *vip = vip_config_clone(managers_vip(FIRST));
	strcpy(vip->owner, "terraform");
	managers_put(vip);
	world.is_disturbed = true;
	api_delete(v);
	world_run(0);
	ck_assert(!v->exists);
	ASSERT_VIPS(1);
	world_end();
}
END_TEST

START_TEST(a_refused_deletion_keeps_the_finalizer_and_says_why)
{
	world_begin(POD_NODES);
	struct service *v = world_add(0);
	managers_set_verbs(GRANT_APPLY);
	api_delete(v);
	world_run(100);
	ck_assert(v->exists && strstr(v->message, "\"delete\"") != NULL);
	managers_set_verbs(GRANT_ALL_VERBS);
	world_run(32);
	ck_assert(!v->exists);
	world_end();
}
END_TEST

START_TEST(a_refused_document_blocks_no_other_and_backs_off)
{
	world_begin(POD_NODES);
	for (uint32_t i = 0; i < 100; i++) {
		struct kube_options *options = &api_draft(i)->object.options;
		options->values[kube_option_lookup("max-pps")] = 1000;
		options->is_set[kube_option_lookup("max-pps")] = i == 37;
		api_save(&api.services[i]);
	}
	world_run(0);
	ASSERT_SERVED(&api.services[37], "", "Refused");
	ck_assert(kube_sync_stats(world.sync).n_ready == 99 && kube_sync_stats(world.sync).n_refused == 1);
	ck_assert_uint_le(world.counts.commands, 30);
	world_restart();
	world_run(320);
	ck_assert(world.counts.commands >= 10 && world.counts.commands <= 20 && world.counts.writes == 0);
	world_end();
}
END_TEST

START_TEST(a_vip_whose_change_is_refused_follows_its_pods)
{
	world_begin(POD_NODES);
	struct service *v = world_add(0);
	managers_set_quota(QUOTA_ENDPOINTS, 1);
	v->object.n_ports = 2;
	world_save(v);
	move_pod(v, 2);
	world_run(0);
	ASSERT_SERVED(v, FIRST, "Refused");
	v->object.n_ports = 1;
	world_save(v);
	ASSERT_SERVED(v, FIRST, "Ready");
	world_end();
}
END_TEST

START_TEST(a_command_without_an_answer_leaks_nothing)
{
	world_begin(POD_NODES);
	world_run(0);
	for (enum fate fate = FATE_LOST; fate <= FATE_LATE; fate++) {
		struct service *v = api_draft(fate);
		api_save(v);
		world_run_until_command();
		world_end_request(fate);
		api_delete(v);
		world_run(1);
		ASSERT_VIPS(0);
	}
	world_land_late();
	ASSERT_VIPS(1);
	world_run(10);
	ASSERT_VIPS(0);
	world_end();
}
END_TEST

START_TEST(a_list_that_is_older_than_our_commands_undoes_none)
{
	world_begin(POD_NODES);
	struct service *v = world_add(0);
	world_begin_list();
	move_pod(v, 1);
	world_run_until_command();
	world_end_request(FATE_DONE);
	world_end_list(true);
	move_pod(v, 0);
	world_run(0);
	assert_leads_to_pods(v);
	ck_assert_uint_eq(kube_sync_stats(world.sync).drifts, 0);
	world_end();
}
END_TEST

START_TEST(drift_is_repaired_without_a_write_to_the_service)
{
	world_begin(POD_NODES);
	struct service *v[] = { world_add(0), world_add(1) };
	struct vip_config *vip = vip_config_clone(managers_vip(FIRST));
	vip->endpoints[0].n_dips = 0;
	vip->n_labels = 0;
	managers_put(vip);
	managers_delete(v[1]->ingress[0].addr);
	world_run(RELIST_S);
	ASSERT_SERVED(v[0], FIRST, "Ready");
	ASSERT_SERVED(v[1], "198.18.0.2", "Ready");
	ck_assert(world.counts.writes == 2 && kube_sync_stats(world.sync).drifts == 2);
	world_end();
}
END_TEST

START_TEST(a_service_that_is_made_again_unseen_gets_its_own_status)
{
	world_begin(POD_NODES);
	force_away(world_add(0));
	struct service *v = api_draft(0);
	v->ports[0].port = 443;
	api_save(v);
	world_relist(KUBE_SOURCE_SERVICES);
	world_run(0);
	ASSERT_SERVED(v, FIRST, "Ready");
	world_end();
}
END_TEST

START_TEST(only_services_without_an_address_learn_of_an_outage)
{
	world_begin(POD_NODES);
	world_add(0);
	struct service *v = api_draft(1);
	api_save(v);
	world_deliver();
	kube_sync_on_outage(world.sync, "Outage", "no manager answers", false);
	ck_assert(world_take() && world.n_writes == 1 && world.request == NULL);
	world_end_write(0, FATE_DONE);
	ASSERT_SERVED(v, "", "Outage");
	ck_assert(!v->object.has_finalizer);
	world_run(0);
	ASSERT_SERVED(v, "198.18.0.2", "Ready");
	world_end();
}
END_TEST

START_TEST(failing_writes_back_off)
{
	world_begin(POD_NODES);
	world.fate_of_writes = FATE_LOST;
	const struct service *v = world_add(0);
	world_run(320);
	ck_assert(world.counts.writes >= 10 && world.counts.writes <= 20 && !kube_sync_is_in_sync(world.sync));
	world.fate_of_writes = FATE_DONE;
	world_run(32);
	ASSERT_SERVED(v, FIRST, "Ready");
	world_end();
}
END_TEST

START_TEST(a_fight_over_the_status_is_slow)
{
	world_begin(POD_NODES);
	struct service *v = api_draft(0);
	world_run(0);
	for (int i = 0; i < 100; i++) {
		v->object.n_ingress = 0;
		api_save(v);
		for (world_deliver(); world_take();) {
			if (world.request != NULL)
				world_end_request(FATE_DONE);
			else if (world.check != NULL)
				world_end_check();
			else
				world_end_write(0, FATE_DONE);
		}
	}
	ck_assert_uint_eq(world.counts.writes, 4);
	world_end();
}
END_TEST

START_TEST(pods_go_before_new_services_but_do_not_starve_them)
{
	world_begin(POD_NODES);
	struct service *v = world_add(0);
	for (uint32_t i = 1; i <= 300; i++)
		api_save(api_draft(i));
	for (uint32_t i = 1; i <= 30; i++) {
		move_pod(v, i % POD_NODES);
		world_deliver();
		world_take();
		world_end_request(FATE_DONE);
		if (i == 1)
			assert_leads_to_pods(v);
	}
	ASSERT_VIPS(301);
	world_end();
}
END_TEST

START_TEST(no_action_follows_a_failed_allocation)
{
	world_begin(POD_NODES);
	struct service *v = world_add(0);
	int code = ERR_NO_MEMORY;
	uint64_t n = 0;
	for (; code != 0; n++) {
		world_restart();
		world_run(0);
		move_pod(v, v->pods[0]);
		api_set_node(3, !api.has_node[3]);
		api_save(api_draft(1));
		memory_fail_after(n);
		world_deliver();
		const bool has_stepped = kube_sync_step(world.sync, world.now) == 0;
		const bool has_request = kube_sync_next_request(world.sync) != NULL;
		memory_fail_after(UINT64_MAX);
		code = kube_sync_step(world.sync, world.now);
		ck_assert(code == 0 ? has_stepped && has_request : !has_request);
		force_away(&api.services[1]);
	}
	ck_assert_uint_gt(n, 20);
	world_end();
}
END_TEST

START_TEST(an_outage_that_concerns_all_keeps_the_address_and_ends_with_the_next_list)
{
	world_begin(POD_NODES);
	const struct service *v = world_add(0);
	kube_sync_on_outage(world.sync, "Outage", "no manager answers", true);
	ck_assert(world_take() && world.n_writes == 1 && world.writes[0].write->is_unknown);
	world_end_write(0, FATE_DONE);
	ASSERT_SERVED(v, "198.18.0.1", "Outage");
	world_run(0);
	ASSERT_SERVED(v, "198.18.0.1", "Ready");
	world_end();
}
END_TEST

SUITE_MAIN("kubernetes-sync", a_service_costs_one_command_one_write_and_one_event,
           the_address_waits_for_a_mux_but_not_for_pods, no_client_comes_before_kube_proxy_has_the_rules_for_it,
           nothing_happens_while_a_list_is_partial_or_another_replica_leads,
           what_left_while_the_controller_was_down_is_pruned, a_mistyped_class_takes_no_service_down,
           the_finalizer_of_a_controller_of_another_class_stays, the_vips_of_another_cluster_stay_unless_it_was_rebuilt,
           a_vip_that_was_taken_over_since_the_last_list_is_not_deleted,
           a_refused_deletion_keeps_the_finalizer_and_says_why, a_refused_document_blocks_no_other_and_backs_off,
           a_vip_whose_change_is_refused_follows_its_pods, a_command_without_an_answer_leaks_nothing,
           a_list_that_is_older_than_our_commands_undoes_none, drift_is_repaired_without_a_write_to_the_service,
           a_service_that_is_made_again_unseen_gets_its_own_status, only_services_without_an_address_learn_of_an_outage,
           failing_writes_back_off, a_deletion_ends_the_wait_for_a_quota, a_fight_over_the_status_is_slow,
           pods_go_before_new_services_but_do_not_starve_them, no_action_follows_a_failed_allocation,
           an_outage_that_concerns_all_keeps_the_address_and_ends_with_the_next_list)
