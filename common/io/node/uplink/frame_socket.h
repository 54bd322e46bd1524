// Sends single frames on a kernel interface, for a watchdog that speaks in place of its program. Threads: any.
#pragma once

#include <stdint.h>

// Opens a packet socket that receives nothing. Returns -1 on failure, and every send on that descriptor fails.
int frame_socket_open(void);

// Sends one frame on the interface, with a VLAN tag unless `vlan` is 0. Returns false if the frame was not sent, as
// when the kernel has no such interface.
bool frame_socket_send(int fd, const char *interface, uint16_t vlan, const uint8_t *frame, uint32_t len);
