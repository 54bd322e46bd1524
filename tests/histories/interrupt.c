// Counts the durable writes of all programs that have it preloaded, and kills a process just before one of them.
//
// The file $ANANTA_INTERRUPT holds three numbers of 64 bits, which the test sets: the writes so far, the write to
// interrupt, and the argument of kill().
#include <dlfcn.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

struct plan {
	_Atomic int64_t n_writes;
	_Atomic int64_t fatal_write;
	_Atomic int64_t victim;
};

static struct plan *plan;

__attribute__((constructor)) static void attach(void)
{
	const char *path = getenv("ANANTA_INTERRUPT");
	const int fd = path != NULL ? open(path, O_RDWR | O_CLOEXEC) : -1;
	if (fd < 0)
		return;
	void *memory = mmap(NULL, sizeof *plan, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	plan = memory != MAP_FAILED ? memory : NULL;
	close(fd);
}

static void count_write(void)
{
	if (plan != NULL && plan->fatal_write != 0 && ++plan->n_writes == plan->fatal_write)
		kill((pid_t)plan->victim, SIGKILL);
}

#define REAL(name) ((typeof(&(name)))dlsym(RTLD_NEXT, #name))

// The C library names its parameters with reserved identifiers.
// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name)

int fsync(int fd)
{
	count_write();
	return REAL(fsync)(fd);
}

// The Raft library appends to its log with io_submit. The virtual clock makes system calls all the time.
long syscall(long number, ...)
{
	static typeof(&syscall) real;
	long a[6];
	va_list list;
	va_start(list, number);
	for (int i = 0; i < 6; i++)
		a[i] = va_arg(list, long);
	va_end(list);
	if (number == SYS_io_submit)
		count_write();
	if (real == NULL)
		real = REAL(syscall);
	return real(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}

// NOLINTEND(readability-inconsistent-declaration-parameter-name)
