// Two hosts with an endpoint that balances by load. The VMs A and B are on the first host, and C is on the second.
#pragma once

#include "tests/unit/hostagent/fixture.h"

#define BALANCED_VIP "203.0.113.40"
#define BALANCED_CLIENT "198.51.100.1"
#define BALANCED_FLOWS 65536
#define BALANCED_HOPS_MAX 32

struct balanced_site {
	struct agent_fixture hosts[2];
	bool is_ip6;
	bool is_cut; // frames between the hosts are lost
	bool is_by_hash; // this and the limits hold from the next configuration on
	uint32_t max_connections;
	uint32_t max_client_connections;
	const char *client; // its address of IPv4
	uint16_t next_port;
	uint32_t isn; // of the client's next SYN
	void (*before_hop)(uint32_t n_hops); // called while a frame is between the hosts; may be NULL
	uint32_t n_hops; // between hosts, of the last frame
	struct agent_packet last; // the last agent's verdict on it; the frame itself is gone
	uint8_t last_tcp_flags; // of a frame that has left as a RST
};

// Defines a test that runs once for each family. `setup` initializes the site, and may read `is_ip6`.
#define BALANCED_TEST(name, site, setup)             \
	static void name##_story(void);                  \
	START_TEST(name)                                 \
	{                                                \
		for (int family = 0; family < 2; family++) { \
			const bool is_ip6 = family != 0;         \
			setup;                                   \
			name##_story();                          \
			balanced_fini(&(site));                  \
		}                                            \
	}                                                \
	END_TEST                                         \
	static void name##_story(void)

void balanced_init(struct balanced_site *s, bool is_ip6, uint32_t n_flows);
void balanced_fini(struct balanced_site *s);

// Gives both hosts the generations, such as "AC" or "AC,ABC". A digit behind a VM is its weight.
void balanced_configure(struct balanced_site *s, const char *generations);
void balanced_configure_host(struct balanced_site *s, uint32_t host, const char *generations);

// Returns the address of a VM, or any other address of the fixture, in the site's family.
const char *balanced_dip(const struct balanced_site *s, char vm);
const char *balanced_addr(const struct balanced_site *s, const char *ip4);

// Returns the owner of the bucket of this client port.
char balanced_owner(const struct balanced_site *s, uint16_t port);

// Returns a client port that has not been used yet, and whose bucket has this owner.
uint16_t balanced_port_of(struct balanced_site *s, char owner);

// Returns a segment of the client. One with ACK acknowledges the SYN-ACK of balanced_vm_sends.
struct test_frame balanced_segment(const struct balanced_site *s, uint16_t port, uint8_t flags);

// Brings a tunnelled frame to the host of `vm`, and follows it. Returns the VM that gets it, or '-'.
char balanced_arrives(struct balanced_site *s, char vm, struct test_frame frame);

// Sends a segment through a mux without pins. Returns the VM that gets it, or '-'.
char balanced_client_sends(struct balanced_site *s, uint16_t port, uint8_t flags);

// Returns the agent's verdict on a VM's segment.
enum agent_verdict balanced_vm_sends(struct balanced_site *s, char vm, uint16_t port, uint8_t flags);

// Restarts the host's agent with its flows. The site must have BALANCED_FLOWS.
void balanced_restart(struct balanced_site *s, uint32_t host);

struct traffic_counts balanced_counts(const struct balanced_site *s, char vm);

// Lets time pass on both hosts, without expiring anything.
void balanced_wait(struct balanced_site *s, uint64_t us);
