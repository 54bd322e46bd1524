// What became of a captured packet, in words for people: "mux1: forwarded to 10.1.2.11", "host2: dropped: runt: the frame is ...".
// `anantactl check` reads how they begin (common/model/released_texts.h), so those words never change.
#pragma once

#include "common/packet/capture/tap.h"
#include "common/wire/capture.h"

// Into CAPTURE_TEXT_BYTES; to_port: the name of the port that it went to, of a VM.
const char *capture_packet_format(const char *node, const struct capture_record *r, const char *to_port, char *buf);
