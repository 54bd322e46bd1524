// The offloads of an interface, by the kernel's names for them. Threads: any.
#pragma once

// Turns off the listed features of the interface, as far as the driver allows. The list ends with NULL. `fd` may be any
// socket.
void link_features_disable(int fd, const char *interface, const char *const *features);
