// What a command may do to the state: the rules that need to see other objects, and the call to those that do not.
//
//   cluster   put once, never deleted
//   keys      never deleted; changed in the steps of common/model/cluster_keys.h only
//   settings  cluster_settings_validate; deleting them brings the defaults back
//   VIP       vip_config_validate; held by one tenant; neither a DIP, nor the address of a mux or host; its DIPs
//             are of its family, and no VIPs
//             what is leased stays as it is: range_size and first_port do not change the ranges that are leased, and no endpoint
//             takes a port of one (unless the VIP stops leasing ports)
//   mux, host a usable address that no other object has, and perhaps an IPv6 one beside an IPv4 one; a host with DIPs attached is
//             not removed
//   DIP       attached on one known host, by a name, interface and MAC that can be; no VIP; the DIPs of an interface are one
//             VM's, with one MAC. Its `via` is of the other family and no other object's
//   starts    and stops: manager/core/state/run_rules.h
//   moves     manager/core/state/move_rules.h
//   vm        of a VIP, and outside addresses of hosts: manager/core/state/address_rules.h
//   drain     of a DIP in an endpoint (manager/core/state/drains.h); no endpoint is left without a DIP that gets new connections
//   marks     of DIPs, hosts and muxes that are there (manager/core/state/marks.h); one mux that is not drained is left
//   manager   a number higher than all that were ever used, so that a machine which was removed is never taken for another; addresses
//             that no other manager has; never changed; the last one is not removed
//   groups    and policies of DIPs: manager/core/state/group_rules.h
//   pools     and the names and owners of VIPs: manager/core/pools/pool_rules.h
//   networks  their members and VIPs, and the addresses that are set aside for them: manager/core/networks
//   grants    and standings and quotas: manager/core/trust/trust_rules.h. A host has no more DIPs than its grant says
//   history   and bindings are the managers' own
//
// A DIP of an endpoint need not be attached. Putting what is there already is always fine; deleting what is not there is
// ERR_NOT_FOUND. Counts are those of common/model/limits.h.
#pragma once

#include "manager/core/state/cluster_state.h"

// Checks one change against the state as it is; sorts the lists of a VIP. The sentence names the field and what to do.
NODISCARD int rules_check_change(const struct cluster_state *s, struct change *c, uint64_t now_ms, struct error *err);

// May the DIP be attached so, whichever VM had it? Gives it its outside slot.
NODISCARD int rules_check_attachment(const struct cluster_state *s, struct dip_info *dip, struct error *err);

// Is the address free to become a new DIP?
NODISCARD int rules_check_unused(const struct cluster_state *s, const struct ip_addr *dip, struct error *err);

// ERR_CONFLICT: this VM has the DIP.
int rules_refuse_attached(const struct dip_info *holder, struct error *err);

// Can the host take one more DIP, at this interface?
NODISCARD int rules_check_place(const struct cluster_state *s, const struct dip_info *dip, struct error *err);

// May an operator ask for these changes in a command that raises the cluster to this schema (0: to none)? ERR_INVALID: one is the leader's own
// (unhealthy, host gone, keys). ERR_VERSION: one uses a feature that needs a later schema. To be
// asked of each command that comes from outside, before it is proposed: in the replicated log nobody knows any more who asked.
NODISCARD int rules_check_operators(const struct cluster_state *s, const struct change_list *changes, uint32_t schema,
                                    struct error *err);

// Returns ERR_VERSION if a client that knows only `client_schema` must not ask for these changes.
NODISCARD int rules_check_client(const struct store *store, const struct change_list *changes, uint32_t client_schema,
                                 struct error *err);

// Runs join_rules_expand (manager/core/joining/join_rules.h), and checks the nodes and the manager that it adds.
NODISCARD int rules_expand_join(const struct cluster_state *s, struct change_list *changes, uint64_t now_ms,
                                uint32_t *ret_roles, struct error *err);
