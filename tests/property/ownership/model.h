// The oracle of the ownership test: who owns what, which VM runs where, and what the rules allow. It knows nothing of the product.
#pragma once

#include "tests/property/ownership/world.h"

enum vm_state {
	VM_DELETED,
	VM_RUNNING,
	VM_STOPPED,
	VM_LOST, // it has ended, but the managers take it for attached
};

struct model_dip {
	enum vm_state state;
	unsigned vm; // numbers of VMs and of their runs are never used again
	unsigned run;
	unsigned mac;
	struct place place; // where it runs, or ran last
	struct place target; // where a move is prepared; the host is NONE without one
	int abandoned_target; // a host that crashed while it expected the VM, or NONE
	int route; // the host that the network sends its packets to
	int tenant;
	unsigned groups; // of its tenant, as bits
	bool is_opened; // somebody has opened the VM since it got its tenant, and since it last had groups
};

// An operator has listed a DIP that has no tenant yet.
enum { FIRST_TENANT = -2 };

enum role { ROLE_ENDPOINT, ROLE_SNAT, ROLE_WHOLE, N_ROLES };

struct model_vip {
	int tenant; // NONE: the VIP does not exist
	unsigned dips[N_ROLES]; // as bits
	unsigned ever_listed; // likewise, since the VIP was made
	bool opens_admin_port; // of a whole VIP
	bool has_list; // that allows only FRIEND
	int bound_to[N_DIPS]; // whose each listed DIP may be, beside the VIP's tenant's: a tenant, NONE or FIRST_TENANT
};

enum host_state { HOST_UP, HOST_OFF, HOST_REVOKED };

enum { ANY_PEER = -1, GROUP_0_PEER = -2 };

struct model_rule {
	bool is_in;
	bool has_tcp;
	bool has_udp;
	uint16_t first_port; // 0: all ports
	uint16_t last_port;
	int peer; // an address, ANY_PEER or GROUP_0_PEER
};

#define N_RULES 9
extern const struct model_rule model_rules[N_RULES];

// When a VIP last used a DIP in one role, and whose both were then.
struct model_use {
	uint32_t until_s;
	unsigned vm;
	int tenant;
	int vip_tenant;
};

struct model {
	struct model_dip dips[N_DIPS];
	struct model_vip vips[N_VIPS];
	enum host_state hosts[N_HOSTS];
	unsigned rules[N_TENANTS][N_GROUPS]; // of model_rules, as bits
	struct model_use uses[N_VIPS][N_DIPS][N_ROLES];
	unsigned last_number;
	uint32_t now_s;
};

// A connection as a VM sees it.
struct leg {
	struct socket local;
	struct socket remote;
	int vip; // that the remote sees in the DIP's place, or NONE
	enum role role;
	bool is_tcp;
};

void model_init(struct model *m);
void model_pass_time(struct model *m, uint32_t duration_s);
void model_set_tenant(struct model *m, int dip, int tenant, unsigned groups);
void model_delete_dip(struct model *m, int dip);
void model_put_vip(struct model *m, int vip, const struct model_vip *next, bool is_operator);

bool model_lists(const struct model_vip *v, int dip);
bool model_uses(const struct model *m, int vip, int dip, enum role role);

// Has the VIP used the DIP since that time, with their present owners and VM? A connection may outlast the DIP's place in a list.
bool model_has_used(const struct model *m, int vip, int dip, enum role role, uint32_t since_s);

// The VIPs that use the DIP in this role, as bits.
unsigned model_users(const struct model *m, int dip, enum role role);

// The DIP of the VM that runs at the place, or NONE.
int model_vm_at(const struct model *m, struct place place);

// The interfaces that exist on the host, as bits.
unsigned model_interfaces(const struct model *m, int host);

// Does the VM run on a host that is up? And does its route lead to such a host, too?
bool model_is_served(const struct model *m, int dip);
bool model_is_reachable(const struct model *m, int dip);

// Returns true if the VM has neither groups nor the default firewall.
bool model_is_open(const struct model_dip *d);

// Do groups, the default firewall and access lists let this connection begin, inbound or outbound?
bool model_allows(const struct model *m, const struct leg *leg, bool is_in);

// The list of a whole VIP holds for each inbound packet, replies included.
bool model_vip_admits(const struct model *m, const struct leg *leg);
