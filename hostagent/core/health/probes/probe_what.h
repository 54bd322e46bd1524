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

struct probe_what probe_what_of(const struct probe *probe, const struct endpoint_dip *dip);

// An order, by DIP first; 0 when one probe serves both.
int probe_what_compare(const struct probe_what *a, const struct probe_what *b);

static inline bool probe_what_is_tls(const struct probe_what *what)
{
	return what->type == PROBE_TLS || what->type == PROBE_HTTPS || what->type == PROBE_GRPCS;
}

// The Host of HTTP/1.1 and the :authority of HTTP/2: `name`, or else the address that the VM knows, with its port
// unless that is the scheme's own.
#define PROBE_AUTHORITY_BYTES PROBE_NAME_BYTES
void probe_what_authority(const struct probe_what *what, char ret_authority[PROBE_AUTHORITY_BYTES]);

// What operators read: "http 8080 /healthz: OBJECTION", "dns 53 example.com: OBJECTION".
void probe_what_cause(const struct probe_what *what, const char *objection, char ret_cause[CAUSE_BYTES]);
