// Sockets, pipes, eventfds and epoll in memory, so that a fork copies them. Only files have real descriptors.
#pragma once

#include <sys/epoll.h>
#include <sys/queue.h>

#include "tests/pair/os/processes.h"

enum { FIRST_DESCRIPTOR = 256 }; // lower numbers are real

struct descriptor;

struct descriptor_ops {
	uint32_t (*poll)(struct descriptor *d); // returns EPOLLIN and the like
	ssize_t (*read)(struct descriptor *d, void *bytes, size_t n);
	ssize_t (*write)(struct descriptor *d, const void *bytes, size_t n);
	void (*close)(struct descriptor *d);
};

struct descriptor {
	const struct descriptor_ops *ops; // NULL: unused
	struct process *owner;
	struct socket *socket;
	uint64_t count; // of an eventfd
	LIST_HEAD(, descriptor) watched; // by an epoll descriptor
	LIST_ENTRY(descriptor) link;
	struct descriptor *watcher;
	struct epoll_event interest;
	bool may_be_ready;
};

int descriptor_open(const struct descriptor_ops *ops);
struct descriptor *descriptor_of(int fd);

// Its state has changed. NULL is fine.
void descriptor_notify(struct descriptor *d);

void descriptors_close_all(const struct process *p);
