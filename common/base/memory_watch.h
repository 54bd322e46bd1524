// Lets a program see the new blocks of memory.h before they are filled, so that it can choose their kind of pages. Resized blocks are not reported.
#pragma once

#include <stddef.h>

// Runs on the thread that allocates.
typedef void memory_watcher(void *block, size_t bytes);

// Registers the process's one watcher, which is called for each new block.
void memory_watch(memory_watcher *w);
