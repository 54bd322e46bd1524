// Decides from the failures that nodes report whether the clients of an endpoint fail, and makes the events about that.
//
//   ignored    a failure at a DIP that gets no new connections, or from before a change of the DIP's port, health or security groups
//   finding    TRAFFIC_EVALUATOR_FAILURES at one DIP, or as many in all at a quarter of the DIPs, or one each at 8 DIPs that never served
//   events     one at the start and one at the end. The third end in a row waits for TRAFFIC_EVALUATOR_CALM_S, so flapping stays silent
//
// Nothing is replicated: nodes report to a new leader again, which learns from the events what was announced.
// Pure. All 0 is an empty evaluator. Memory: 100 bytes a failure and 150 a failing endpoint; none in a healthy cluster.
#pragma once

#include "common/base/mono.h"
#include "common/model/traffic_finding.h"
#include "manager/core/distribution/visibility.h"
#include "manager/core/health/outliers.h"
#include "manager/core/state/name_table.h"

#define TRAFFIC_EVALUATOR_FAILURES 3
#define TRAFFIC_EVALUATOR_STEP_WORK 2048 // failures and DIPs; the next step continues with the rest
#define TRAFFIC_EVALUATOR_CALM_S 600
#define TRAFFIC_EVALUATOR_EVENTS_BURST 32 // of starts,
#define TRAFFIC_EVALUATOR_EVENT_S 5 // and then one in this time

struct traffic_judge {
	struct name_table hosts; // that have reported
	struct name_table muxes;
	struct paged_array endpoints; // ascending by key
	uint32_t next_idx; // where the next step begins
	uint64_t clock_ms; // since 1970, as of the last step
	struct mono_time events_tat;
	uint32_t n_faults;
	struct outliers outliers; // the evaluator names the suspects, and keeps the finding while a DIP is ejected
};

struct failure_origin {
	const char *name;
	bool is_mux;
};

// Frees all failures and findings, and leaves *j empty.
void traffic_judge_fini(struct traffic_judge *j);

// Learns from the stored events which failing endpoints earlier leaders have announced. Call it when a leadership
// begins.
void traffic_evaluator_recall(struct traffic_judge *j, const struct event_ring *events, struct mono_time now,
                              uint64_t clock_ms);

// Replaces the node's failures with those of its new report. Returns the number of failures that were dropped: a host
// may report only its own DIPs, and a mux only limits.
uint32_t traffic_judge_on_report(struct traffic_judge *j, const struct store *store, struct failure_origin from,
                                 const struct traffic_failures *report, struct mono_time now);

// Evaluates the next endpoints that have failures, and appends the events that are due. Call it about twice a second.
void traffic_judge_step(struct traffic_judge *j, const struct store *store, struct mono_time now, uint64_t clock_ms,
                        struct event_list *events);

// Returns one page of the findings that the reader may see in *ret_page. The caller frees the page's items.
// Returns ERR_NO_MEMORY if out of memory.
NODISCARD int traffic_evaluator_list(const struct traffic_judge *j, const struct sight *sight,
                                     const struct findings_request *request, struct traffic_findings *ret_page);

// Removes the rows that are not about a DIP of this host in one of its VIPs.
void traffic_judge_filter_rows(const struct store *store, const char *host, struct traffic_page *page);
