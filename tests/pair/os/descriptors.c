#include "tests/pair/os/descriptors.h"

#include <poll.h>
#include <sys/ioctl.h>
#include <sys/uio.h>
#include <unistd.h>

#include "common/base/check.h"
#include "tests/pair/os/files.h"
#include "tests/pair/os/interpose.h"

enum { DESCRIPTORS_MAX = 512 };

static struct descriptor descriptors[DESCRIPTORS_MAX];

int descriptor_open(const struct descriptor_ops *ops)
{
	int i = 0;
	while (descriptors[i].ops != NULL)
		CHECK(++i < DESCRIPTORS_MAX);
	descriptors[i] = (struct descriptor){ .ops = ops, .owner = current_process };
	return FIRST_DESCRIPTOR + i;
}

struct descriptor *descriptor_of(int fd)
{
	CHECK(fd >= FIRST_DESCRIPTOR && fd < FIRST_DESCRIPTOR + DESCRIPTORS_MAX);
	return &descriptors[fd - FIRST_DESCRIPTOR];
}

void descriptor_notify(struct descriptor *d)
{
	for (; d != NULL; d = d->watcher) {
		d->may_be_ready = true;
		if (d->watcher == NULL)
			fiber_wake(d);
	}
}

static void unwatch(struct descriptor *d)
{
	if (d->watcher != NULL)
		LIST_REMOVE(d, link);
	d->watcher = NULL;
}

static void close_descriptor(struct descriptor *d)
{
	unwatch(d);
	if (d->ops->close != NULL)
		d->ops->close(d);
	*d = (struct descriptor){ 0 };
}

void descriptors_close_all(const struct process *p)
{
	for (struct descriptor *d = descriptors; d < descriptors + DESCRIPTORS_MAX; d++)
		if (d->owner == p)
			close_descriptor(d);
}

// ---- Calls for all kinds ----

INTERPOSE(int, close, int fd)
{
	if (fd < FIRST_DESCRIPTOR)
		return files_close(fd);
	close_descriptor(descriptor_of(fd));
	return 0;
}

INTERPOSE(ssize_t, read, int fd, void *bytes, size_t n)
{
	if (fd < FIRST_DESCRIPTOR)
		return REAL(read)(fd, bytes, n);
	return descriptor_of(fd)->ops->read(descriptor_of(fd), bytes, n);
}

INTERPOSE(ssize_t, write, int fd, const void *bytes, size_t n)
{
	if (fd >= FIRST_DESCRIPTOR)
		return descriptor_of(fd)->ops->write(descriptor_of(fd), bytes, n);
	if (fd != STDERR_FILENO || current_process == NULL)
		return REAL(write)(fd, bytes, n);
	trace("%s %-7s %.*s", current_process->server->name, current_process->name, (int)n - 1, (const char *)bytes);
	return (ssize_t)n;
}

INTERPOSE(ssize_t, writev, int fd, const struct iovec *parts, int n_parts)
{
	ssize_t n = 0;
	for (const struct iovec *part = parts; part < parts + n_parts; part++) {
		if (os_write(fd, part->iov_base, part->iov_len) < 0)
			return -1;
		n += (ssize_t)part->iov_len;
	}
	return n;
}

INTERPOSE(int, fcntl, int fd, int command, long arg)
{
	if (fd < FIRST_DESCRIPTOR && command == F_SETFL && (arg & O_DIRECT) != 0)
		return fail_with(EINVAL); // as tmpfs before Linux 6.6
	if (fd < FIRST_DESCRIPTOR)
		return REAL(fcntl)(fd, command, arg);
	return command == F_GETFL ? O_RDWR | O_NONBLOCK : 0;
}
INTERPOSE_ALIAS(fcntl64, fcntl);

INTERPOSE(int, ioctl, int fd, unsigned long request)
{
	return request == FIONBIO || request == FIOCLEX ? 0 : fail_with(ENOTTY);
}

static uint64_t deadline_after(int timeout_ms)
{
	return timeout_ms < 0 ? NEVER : world_us + (uint64_t)timeout_ms * MS_US;
}

INTERPOSE(int, poll, struct pollfd *p, nfds_t n, int timeout_ms)
{
	const uint64_t deadline_us = deadline_after(timeout_ms);
	struct descriptor *d = descriptor_of(p->fd);
	CHECK(n == 1);
	do
		p->revents = (short)(d->ops->poll(d) & (p->events | POLLERR | POLLHUP));
	while (p->revents == 0 && fiber_wait(d, deadline_us));
	return p->revents != 0;
}

// ---- eventfd ----

static uint32_t poll_counter(struct descriptor *d)
{
	return d->count > 0 ? EPOLLIN : 0;
}

static ssize_t read_counter(struct descriptor *d, void *bytes, size_t n)
{
	if (d->count == 0)
		return fail_with(EAGAIN);
	memcpy(bytes, &d->count, sizeof d->count);
	d->count = 0;
	return sizeof d->count;
}

static ssize_t write_counter(struct descriptor *d, const void *bytes, size_t n)
{
	d->count += *(const uint64_t *)bytes;
	descriptor_notify(d);
	return sizeof d->count;
}

INTERPOSE(int, eventfd, void)
{
	static const struct descriptor_ops ops = { .poll = poll_counter, .read = read_counter, .write = write_counter };
	return descriptor_open(&ops);
}

INTERPOSE(int, eventfd_read, int fd, uint64_t *value)
{
	return os_read(fd, value, sizeof *value) < 0 ? -1 : 0;
}

INTERPOSE(int, eventfd_write, int fd, uint64_t value)
{
	return os_write(fd, &value, sizeof value) < 0 ? -1 : 0;
}

// ---- epoll ----

static uint32_t pending_events(struct descriptor *d)
{
	if (!d->may_be_ready)
		return 0;
	const uint32_t events = d->ops->poll(d) & (d->interest.events | EPOLLERR | EPOLLHUP);
	d->may_be_ready = events != 0;
	return events;
}

static uint32_t poll_epoll(struct descriptor *epoll)
{
	for (struct descriptor *d = LIST_FIRST(&epoll->watched); d != NULL; d = LIST_NEXT(d, link))
		if (pending_events(d) != 0)
			return EPOLLIN;
	return 0;
}

static void close_epoll(struct descriptor *epoll)
{
	while (!LIST_EMPTY(&epoll->watched))
		unwatch(LIST_FIRST(&epoll->watched));
}

INTERPOSE(int, epoll_create1, void)
{
	static const struct descriptor_ops ops = { .poll = poll_epoll, .close = close_epoll };
	return descriptor_open(&ops);
}

INTERPOSE(int, epoll_ctl, int epoll_fd, int operation, int fd, const struct epoll_event *interest)
{
	struct descriptor *epoll = descriptor_of(epoll_fd);
	struct descriptor *d = descriptor_of(fd);
	if (operation != EPOLL_CTL_ADD && d->watcher != epoll)
		return fail_with(ENOENT);
	CHECK(d->watcher == NULL || d->watcher == epoll);
	unwatch(d);
	if (operation == EPOLL_CTL_DEL)
		return 0;
	d->watcher = epoll;
	d->interest = *interest;
	LIST_INSERT_HEAD(&epoll->watched, d, link);
	descriptor_notify(d);
	return 0;
}

static int collect_events(struct descriptor *epoll, struct epoll_event *events, int n_max)
{
	int n = 0;
	if (!epoll->may_be_ready)
		return 0;
	for (struct descriptor *d = LIST_FIRST(&epoll->watched); d != NULL && n < n_max; d = LIST_NEXT(d, link)) {
		const uint32_t pending = pending_events(d);
		if (pending == 0)
			continue;
		events[n++] = (struct epoll_event){ pending, d->interest.data };
		d->may_be_ready = (d->interest.events & EPOLLET) == 0;
	}
	epoll->may_be_ready = n > 0;
	return n;
}

// A loop that never sleeps would stop the clock, so it is preempted now and then.
static void preempt_busy_loop(void)
{
	enum { POLLS_MAX = 2000 };
	static uint64_t instant_us;
	static uint32_t n_polls;
	if (instant_us != world_us)
		n_polls = 0;
	instant_us = world_us;
	if (++n_polls > POLLS_MAX)
		fiber_sleep(MS_US);
}

INTERPOSE(int, epoll_wait, int fd, struct epoll_event *events, int n_max, int timeout_ms)
{
	const uint64_t deadline_us = deadline_after(timeout_ms);
	struct descriptor *epoll = descriptor_of(fd);
	int n;
	preempt_busy_loop();
	do
		n = collect_events(epoll, events, n_max);
	while (n == 0 && fiber_wait(epoll, deadline_us));
	return n;
}
INTERPOSE_ALIAS(epoll_pwait, epoll_wait);

INTERPOSE(int, epoll_pwait2, int fd, struct epoll_event *events, int n_max, const struct timespec *timeout)
{
	return os_epoll_wait(fd, events, n_max, (int)(timeout->tv_sec * 1000 + (timeout->tv_nsec + 999999) / 1000000));
}
