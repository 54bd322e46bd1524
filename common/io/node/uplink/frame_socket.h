// Sends single frames on a kernel interface, for a watchdog that speaks in place of its program. Threads: any.
#pragma once

#include <stdbool.h>
#include <stdint.h>

// A packet socket that receives nothing. -1: there is none, and every send fails.
int frame_socket_open(void);

// Adds the tag of `vlan` unless that is 0. False: the frame was not sent, as when the kernel has no such interface.
bool frame_socket_send(int fd, const char *interface, uint16_t vlan, const uint8_t *frame, uint32_t len);
