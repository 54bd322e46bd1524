// A DPDK port that is in one VLAN (IEEE 802.1Q) of a trunk: its program sees and makes untagged frames.
//
// Tags are removed from what rte_eth_rx_burst gives, and written on what rte_eth_tx_burst takes, by DPDK's callbacks, so that a port without a
// VLAN costs nothing; the card removes them where it can. It does not write them: some drivers (virtio) do that only in rte_eth_tx_prepare. What came without a tag, or with another one, must not be taken for the port's own: it gets
// the type of a tagged frame, which muxes and agents drop and count (DROP_ETHER_TYPE).
// Threads: start on the main one, before workers use the port.
#pragma once

#include <rte_ethdev.h>
#include <stdint.h>

#include "common/base/error.h"

// Enables VLAN stripping in `conf` if the NIC supports it. Call it before the port is configured.
void vlan_port_choose_offloads(const struct rte_eth_dev_info *info, struct rte_eth_conf *conf);

struct vlan_port;

// Adds the callbacks that remove and write the tags, on a port that was configured with vlan_port_choose_offloads.
// Fails with ERR_NO_MEMORY.
NODISCARD int vlan_port_start(uint16_t port, uint16_t n_queues, uint16_t vlan, struct vlan_port **ret_vlan,
                              struct error *err);

// Removes the callbacks and frees `v`, which may be NULL. Call it before the port closes, so that the next port with
// this number has no VLAN.
void vlan_port_stop(struct vlan_port *v);
