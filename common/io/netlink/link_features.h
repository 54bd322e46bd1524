// The offloads of an interface, by the kernel's names for them. Threads: any.
#pragma once

// Turns off the features in this list, which ends with NULL, as far as the driver allows. Any socket will do for `fd`.
void link_features_disable(int fd, const char *interface, const char *const *features);
