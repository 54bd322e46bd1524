#include "common/bpf/loader/kernel_test.h"

#include <bpf/libbpf.h>
#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/scope.h"
#include "common/model/shared_names.h"
#include "common/bpf/loader/link_setup.h"

SCOPED_PTR_DEFINE(struct netlink *, netlink_close)

static int attach_to_veth(const struct filter_set *s, struct error *err)
{
	SCOPED_PTR(netlink_close) struct netlink *nl = nullptr;
	struct veth veth;
	if (unshare(CLONE_NEWNET) != 0) { // hardened machines forbid it, and the program itself needs no namespace
		printf("veth pairs and tc filters are not tested: unshare: %s\n", strerror(errno));
		return 0;
	}
	TRY(netlink_open(&nl, err));
	TRY(link_setup_make_veth(nl, SHARED_MACHINE_PORT, false, &veth, err));
	const struct filter_place at = { .link_index = veth.port, .priority = SHARED_FIRST_PRIORITY };
	return link_setup_put_filter(at, s->filters[FILTER_INGRESS].fd, err);
}

// The flow cache is left out, because the programs serve without it.
int kernel_test_run(const struct filter_builds *builds)
{
	struct error err = {};
	struct filter_set s;
	libbpf_set_print(nullptr); // `init` quotes standard error
	int code = filter_set_init(&s, builds, &(struct shared_settings){}, 1, &err);
	if (code == 0)
		code = attach_to_veth(&s, &err);
	filter_set_fini(&s);
	if (code != 0)
		fprintf(stderr, "%s\n", err.text);
	return code == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
