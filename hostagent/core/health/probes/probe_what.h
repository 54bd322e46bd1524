// What one probe asks of which DIP, and how its failure is worded.
#pragma once

#include "common/model/objects/object.h"
#include "common/model/vip.h"

#define PROBE_OBJECTION_BYTES 64 // what is wrong with an answer: "status 500, not 200-399"

// The members are those of struct probe; those of other types are empty.
struct probe_what {
	struct ip_addr dip;
	struct ip_addr private_address; // of a member of a network; else all 0
	bool is_machine; // the DIP is this host's own address, so the probe stays in the kernel
	struct ip_addr vip; // of an as_is endpoint: the probe goes there while the machine has that address; else all 0
	enum probe_type type;
	uint16_t port;
	uint16_t expect_min;
	uint16_t expect_max;
	char path[PROBE_PATH_BYTES];
	char send[PROBE_SEND_BYTES];
	char expect_data[PROBE_EXPECT_BYTES];
	char name[PROBE_NAME_BYTES];
	char service[PROBE_SERVICE_BYTES];
};

// Returns the request that an endpoint's probe makes of this DIP.
struct probe_what probe_what_of(const struct probe *probe, const struct endpoint_dip *dip);

// Orders two probes, by DIP first. Returns 0 if one probe serves both.
int probe_what_compare(const struct probe_what *a, const struct probe_what *b);

static inline bool probe_what_is_tls(const struct probe_what *what)
{
	return what->type == PROBE_TLS || what->type == PROBE_HTTPS || what->type == PROBE_GRPCS;
}

#define PROBE_AUTHORITY_BYTES PROBE_NAME_BYTES
// Writes the Host of HTTP/1.1 and the :authority of HTTP/2. That is `name`, or else the address that the VM knows, with
// its port unless that is the scheme's own.
void probe_what_authority(const struct probe_what *what, char ret_authority[PROBE_AUTHORITY_BYTES]);

// Formats a probe's failure reason for operators: "http 8080 /healthz: REASON", "dns 53 example.com: REASON".
void probe_what_cause(const struct probe_what *what, const char *objection, char ret_cause[CAUSE_BYTES]);
