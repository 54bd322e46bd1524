// A kube_sync between the model of the API server and the managers' state. Its actions stay under way until a test ends them.
// Each write is checked against the rules that must hold at all times.
#pragma once

#include "tests/support/suite.h"
#include "tests/unit/manager/clients/kubernetes/core/sync/api.h"
#include "tests/unit/manager/clients/kubernetes/core/sync/managers.h"

#define WORLD_WRITES 4
#define RELIST_S 60

enum fate { FATE_DONE, FATE_LOST, FATE_UNANSWERED, FATE_LATE }; // a late command takes effect in world_land_late

extern struct world {
	struct kube_mapping_config mapping;
	struct kube_sync_config config;
	struct kube_sync *sync;
	struct mono_time now;
	uint32_t n_nodes;
	uint8_t gap; // of all VIPs
	const struct fault_row *fault; // likewise
	bool has_no_mux;
	bool has_servers; // the nodes are no VMs
	bool is_disturbed; // VIPs change behind the controller's back, so that the rules hold only in the end
	bool has_moves; // a VIP may move while a write is under way, so an address must only work when the write begins
	enum fate fate_of_writes; // in world_run

	const struct kube_sync_request *request;
	struct kube_sync_request late;
	struct kube_check *check;
	uint32_t n_writes;
	struct taken_write {
		const struct kube_write *write;
		struct kube_meta meta;
	} writes[WORLD_WRITES];
	bool is_listing;
	struct change_list listed;

	struct world_counts {
		uint32_t commands;
		uint32_t changes;
		uint32_t lookups;
		uint32_t writes;
		uint32_t events;
	} counts;
} world;

void world_begin(uint32_t n_nodes);
void world_end(void);
void world_kill(void); // the new controller leads, and knows nothing
void world_restart(void); // it has also listed Kubernetes
void world_relist(enum kube_source source);

// The managers answer at the beginning, and the controller gets the VIPs at the end. A list that fails brings half of them.
void world_begin_list(void);
void world_end_list(bool is_whole);

void world_deliver(void); // all events
bool world_take(void); // steps and takes actions; false: none is under way
void world_end_request(enum fate fate);
void world_land_late(void);
void world_end_check(void);
void world_end_write(uint32_t i, enum fate fate);
void world_run_until_command(void);

// Carries out all that the controller wants in this time. It steps only when the real program would.
void world_run(uint32_t seconds);

// Creates the Service, and runs.
struct service *world_add(uint32_t number);
void world_save(struct service *v);

// NULL: the status has no address of the family.
const struct ip_addr *status_addr(const struct service *v, enum kube_family f);

// The first address of the status, or "". Valid until the next call.
const char *address(const struct service *v);

// Asserts that each address of the status leads to the Service's pods.
void assert_leads_to_pods(const struct service *v);

#define ASSERT_SERVED(v, addr, why)                                                        \
	do {                                                                                   \
		ck_assert_str_eq(address(v), addr);                                                \
		ck_assert_msg(strcmp((v)->object.condition.reason, why) == 0, "%s", (v)->message); \
		assert_leads_to_pods(v);                                                           \
	} while (0)

#define ASSERT_VIPS(count) ck_assert_uint_eq(managers_store()->vips.n, count)
