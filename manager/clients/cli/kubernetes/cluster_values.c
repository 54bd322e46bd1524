// anantactl kubernetes values: prints the chart's values that match MetalLB's objects. It needs no site.
#include "common/base/scope.h"
#include "manager/clients/cli/kubernetes/cluster.h"
#include "manager/clients/cli/kubernetes/listing.h"
#include "manager/clients/cli/kubernetes/metallb/values_file.h"

static enum status print_values(const struct cli *cli, const struct metallb_values *v)
{
	if (json_object_size(json_object_get(v->values, "pools")) == 0) {
		cli_complain("the input has no IPAddressPool; give it the output of `kubectl get -A -o json "
		             "$(kubectl api-resources --api-group metallb.io -o name | paste -sd,)`");
		return STATUS_USAGE;
	}
	if (cli->options->is_json)
		cli_print_json(json_incref(v->values));
	else
		metallb_values_print(v, stdout);
	for (size_t i = 0; i < json_array_size(v->notes); i++)
		cli_complain("warning: %s", cli_shown(json_string_value(json_array_get(v->notes, i))));
	return v->is_incomplete ? STATUS_WRONG : STATUS_DONE;
}

enum status kube_cluster_values(struct cli *cli, const char *operand)
{
	SCOPED(kube_listing_fini) struct kube_listing listing = {};
	SCOPED(metallb_values_fini) struct metallb_values values = {};
	struct error err = {};
	const enum status status = kube_listing_read(cli->options, LISTING_FOR_VALUES, &listing);
	if (status != STATUS_DONE)
		return status;
	if (metallb_values_make(listing.metallb, &values, &err) != 0) {
		cli_complain("%s", cli_shown(err.text));
		return STATUS_USAGE;
	}
	return print_values(cli, &values);
}
