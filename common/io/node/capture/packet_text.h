// What became of a captured packet, in words for people: "mux1: forwarded to 10.1.2.11", "host2: dropped: runt: the frame is ...".
// `anantactl check` reads how they begin (common/model/stored_causes.h), so those words never change.
#pragma once

#include "common/packet/capture/tap.h"
#include "common/wire/capture.h"

// Describes the fate of a captured packet in `buf`, which has CAPTURE_TEXT_BYTES, and returns `buf`. For a packet that
// was delivered to a VM, `to_port` is the name of the VM's port.
const char *capture_packet_format(const char *node, const struct capture_record *r, const char *to_port, char *buf);
