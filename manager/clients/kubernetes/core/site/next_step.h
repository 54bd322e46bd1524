// Decides the next step of one node of a site that runs in the cluster. Pure.
//
// Every node takes its own steps. They agree through a Secret, which names the site and which only one of them can
// claim. Two steps can lose data, RECOVER and FOUND. Both need each other manager's node to be down according to
// Kubernetes, or to report in the Secret that it has no data. Both wait for that to last. For RECOVER, it is enough
// that the kubelets of those nodes have stopped renewing their Leases.
#pragma once

#include <stdint.h>

#define SITE_MANAGERS_WANTED 3
#define SITE_DELETED_WAIT_S 30 // how long it waits for managers whose Nodes no longer exist, or have no data
#define SITE_RENEWAL_WAIT_S 20 // how long a program may try to renew an expired certificate
#define SITE_SPARE_S 90 // Kubernetes may call the pods of a lost node ready for so long

enum site_next_step {
	NEXT_NOTHING, // the node is a working member
	NEXT_AWAIT_SITE,
	NEXT_AWAIT_LEADER,
	NEXT_AWAIT_MANAGER, // this node's
	NEXT_AWAIT_AGENT,
	NEXT_REPORT, // report to the others that this node has no manager's data, or take that back
	NEXT_FOUND, // claim the Secret for a new site
	NEXT_REGISTER, // claim the empty Secret for the site that this node has
	NEXT_INIT,
	NEXT_JOIN,
	NEXT_RESET,
	NEXT_REMOVE_FORMER, // the site still lists what this node was before
	NEXT_GIVE_TO_TENANT,
	NEXT_RECOVER,
	NEXT_YIELD, // this node's manager gives up its fenced history
};

struct site_member_facts {
	// The Secret:
	bool is_claimed;
	bool is_published; // a leader has written the way to reach it
	bool has_founder; // a node has claimed it for a new site, and it is not published yet
	bool is_founding; // that is this node
	bool has_reported; // that it has no data
	bool is_recorded; // it lists a manager on this node
	// This node:
	bool may_serve; // its labels allow a manager and a mux
	bool needs_mux; // it has none, and a pool or a peer selects it
	bool has_files; // of `init` or `join`
	bool is_of_site; // those files belong to the Secret's site
	bool is_member; // and they are complete enough for the managers to know it
	bool was_founder;
	bool has_manager;
	bool has_left; // that manager was removed, or has yielded
	bool has_moved; // the Node has lost the address in those files
	bool is_set_up; // `init` or `join` has succeeded since this process began
	uint64_t expired_s; // for so long a program's certificate has been expired although there is a leader
	// The managers:
	bool has_leader;
	bool is_manager_listed; // one has this node's address
	bool does_manager_answer;
	bool has_lost_data; // this node's manager runs without its log
	bool is_fenced; // this node's manager answers, with a history that a recovery has ended
	bool hears_other_manager; // one that is not fenced answers, or leads this node's
	bool have_others_stopped; // lease_watch.h says so of the Nodes below
	uint32_t n_managers;
	uint32_t n_answering;
	uint32_t n_other_nodes; // Nodes that may have the data of another manager. Without a claim, any Node may
	uint32_t n_other_nodes_up;
	uint64_t stranded_s; // for so long there has been no leader, and none of those Nodes has been up
	uint64_t unpublished_s;
	uint64_t lost_after_s;
	// What the leader knows of this node:
	bool is_listed; // its host or its mux
	bool has_host;
	bool is_removed;
	bool is_tenants; // the controller may use its addresses
};

enum site_next_step site_next_step(const struct site_member_facts *f);

// Returns true if this node could have to found a site or to replace lost managers. Only then does it need the other
// Nodes, and count `stranded_s`.
bool site_may_take_over(const struct site_member_facts *f);

// Returns true if this node's manager is the only one left, as far as the node can see. Only then does it need the
// kubelets' Leases.
bool site_may_recover(const struct site_member_facts *f);

struct site_spare_facts {
	uint64_t running_s;
	bool is_running;
	bool is_lease_overdue; // the controller's
	bool has_other_holder;
	bool wants_pods; // the controller's Deployment
	bool has_ready_pod;
};

// Returns true if this node should run a spare controller.
bool site_needs_spare(const struct site_spare_facts *f);

// Returns true if the leader should remove a manager that has not answered for `silent_s`. The manager stays if no node
// could take its place.
bool site_drops_manager(const struct site_member_facts *f, uint64_t silent_s, uint32_t n_servers_up);
