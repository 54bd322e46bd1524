// Serves agents' requests for SNAT ports.
#pragma once

#include "manager/core/muxes/mux_watch.h"
#include "manager/core/snat/snat_queue.h"
#include "manager/io/service.h"
#include "manager/io/snat_stats.h"

// The leader's work on leases. Everything in it is of one leadership, but for the counters.
struct snat_service {
	struct snat_queue *queue;
	struct mux_watch muxes;
	uint64_t first_version; // of the leases when this leadership began; each subscription covers what is older
	uint64_t noted_floor; // up to here the agents concerned were noted
	struct snat_answer *answers; // that wait for the floor; oldest first
	struct snat_answer **answers_end;
	struct node *noted;
	uint32_t n_batches; // under way
	struct mono_time foreign_logged; // when a foreign request was logged last
	uv_timer_t wake; // when time alone brings something to do
	struct snat_stats stats;
};

// Handles an agent's requests for SNAT ports and its returns of ports.
void snat_service_on_ask(struct node *node, const struct snat_op_list *ops);

// Marks the node, so that the service's next step sends it the updates and answers that are due.
void snat_service_note(struct node *node);

bool snat_service_is_fenced(const struct server *s, const char *mux);

extern const struct service snat_service_hooks;
