// A library for LD_PRELOAD that keeps the affinity of each thread as the kernel of a larger machine would.
//
// IMITATED_CPUS has one letter for each possible CPU: 'a' is in the first affinity, 'i' is isolated and may be asked
// for, and '-' is offline or outside the cpuset. Each new affinity goes to stderr, with a 0 or a 1 for each CPU.
#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { CPUS_MAX = 2048, THREADS_MAX = 256 };

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct {
	pthread_t id;
	char mask[CPUS_MAX + 1];
} threads[THREADS_MAX];

static const char *machine(void)
{
	const char *cpus = getenv("IMITATED_CPUS");
	if (cpus == NULL || strlen(cpus) > CPUS_MAX)
		abort();
	return cpus;
}

// The caller holds the lock.
static char *mask_of(pthread_t id)
{
	const char *cpus = machine();
	for (int i = 0; i < THREADS_MAX; i++) {
		if (threads[i].id == 0) {
			threads[i].id = id;
			for (size_t cpu = 0; cpus[cpu] != '\0'; cpu++)
				threads[i].mask[cpu] = cpus[cpu] == 'a' ? '1' : '0';
		}
		if (threads[i].id == id)
			return threads[i].mask;
	}
	abort();
}

int pthread_getaffinity_np(pthread_t th, size_t size, cpu_set_t *set)
{
	if (size * 8 < strlen(machine()))
		return EINVAL;
	CPU_ZERO_S(size, set);
	pthread_mutex_lock(&lock);
	const char *mask = mask_of(th);
	for (size_t cpu = 0; mask[cpu] != '\0'; cpu++)
		if (mask[cpu] == '1')
			CPU_SET_S(cpu, size, set);
	pthread_mutex_unlock(&lock);
	return 0;
}

int pthread_setaffinity_np(pthread_t th, size_t size, const cpu_set_t *set)
{
	const char *cpus = machine();
	char mask[CPUS_MAX + 1] = "";
	for (size_t cpu = 0; cpus[cpu] != '\0'; cpu++)
		mask[cpu] = cpus[cpu] != '-' && CPU_ISSET_S(cpu, size, set) ? '1' : '0';
	if (strchr(mask, '1') == NULL)
		return EINVAL;
	pthread_mutex_lock(&lock);
	memcpy(mask_of(th), mask, sizeof mask);
	fprintf(stderr, "affinity of %lx: %s\n", th, mask);
	pthread_mutex_unlock(&lock);
	return 0;
}

static int as_system_call(int cause)
{
	if (cause == 0)
		return 0;
	errno = cause;
	return -1;
}

int sched_getaffinity(pid_t pid, size_t size, cpu_set_t *set)
{
	return as_system_call(pthread_getaffinity_np(pthread_self(), size, set));
}

int sched_setaffinity(pid_t pid, size_t size, const cpu_set_t *set)
{
	return as_system_call(pthread_setaffinity_np(pthread_self(), size, set));
}

// A thread inherits the affinity of its creator.
int pthread_create(pthread_t *thread, const pthread_attr_t *attr, void *(*routine)(void *), void *arg)
{
	typeof(pthread_create) *create = dlsym(RTLD_NEXT, "pthread_create");
	pthread_mutex_lock(&lock);
	const int cause = create(thread, attr, routine, arg);
	if (cause == 0)
		memcpy(mask_of(*thread), mask_of(pthread_self()), CPUS_MAX);
	pthread_mutex_unlock(&lock);
	return cause;
}
