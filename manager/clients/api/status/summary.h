// How many of what there are, and how they are. Pure.
#pragma once

#include "manager/clients/api/status/findings.h"

#define TALLY_WORDS_MAX 8

// "ready": 3, "unreachable": 1; if the words do not fit, the last one becomes "other".
struct tally {
	uint32_t n; // in all
	uint32_t n_words;
	struct {
		char word[32];
		uint32_t n;
	} words[TALLY_WORDS_MAX];
};

struct status_summary {
	uint32_t n_members;
	uint32_t n_answering;
	uint64_t leader; // 0: none
	uint32_t n_with_backup; // managers
	uint64_t backup_age_s; // of the newest among theirs
	struct tally muxes; // by state
	uint32_t n_announcing; // muxes
	uint32_t n_muxes_unknown; // that do not answer, and whose BGP sessions are not known
	uint32_t n_sessions; // BGP, of all muxes with their routers
	uint32_t n_sessions_up;
	struct tally hosts;
	uint32_t n_dips; // attached
	uint32_t n_stopped;
	uint32_t n_displaced; // VMs outside their hosts' prefixes
	uint32_t n_vips;
	uint32_t n_vips_in[VIP_STATES];
	uint64_t certificate_days; // of the certificate that ends first; UINT64_MAX: not known
	char certificate_of[80]; // "mux mux1"
	bool renews_certificates; // every manager that answers has an issuer, and no renewal is overdue
	struct tally versions; // of programs
};

void status_summarise(const struct status_facts *facts, struct status_summary *ret_summary);
