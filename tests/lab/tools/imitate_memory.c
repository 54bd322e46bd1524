// imitate_memory MB COMMAND...
//
// Runs a command to which sysinfo(2) reports so much memory. anantactl is linked statically, so a preloaded library
// would not reach it. This program answers the system call itself (seccomp_unotify(2)).
#include <err.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <sys/sysinfo.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

static int intercept_sysinfo(void)
{
	struct sock_filter steps[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_sysinfo, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
	};
	const struct sock_fprog program = { sizeof steps / sizeof *steps, steps };
	return (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, &program);
}

static void answer_call(int listener, struct sysinfo *info)
{
	struct seccomp_notif call = { 0 };
	if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) != 0)
		return; // a signal has interrupted the caller
	const struct iovec from = { info, sizeof *info };
	const struct iovec to = { (void *)call.data.args[0], sizeof *info };
	if (process_vm_writev((pid_t)call.pid, &from, 1, &to, 1, 0) < 0)
		err(EXIT_FAILURE, "process_vm_writev");
	(void)ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &(struct seccomp_notif_resp){ .id = call.id });
}

int main(int argc, char **argv)
{
	struct sysinfo info;
	if (argc < 3 || sysinfo(&info) != 0)
		errx(EXIT_FAILURE, "usage: imitate_memory MB COMMAND...");
	info.totalram = (strtoul(argv[1], NULL, 10) << 20) / info.mem_unit;
	info.freeram = info.totalram / 2;
	const int listener = intercept_sysinfo();
	if (listener < 0)
		err(EXIT_FAILURE, "seccomp");
	const pid_t child = fork();
	if (child == 0)
		execv(argv[2], argv + 2);
	if (child <= 0)
		err(EXIT_FAILURE, "%s", argv[2]);
	struct pollfd fds[] = { { listener, POLLIN, 0 }, { (int)syscall(SYS_pidfd_open, child, 0), POLLIN, 0 } };
	while (poll(fds, 2, -1) > 0 && fds[1].revents == 0)
		answer_call(listener, &info);
	int status = 0;
	(void)waitpid(child, &status, 0);
	return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}
