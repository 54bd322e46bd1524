#include "manager/clients/api/metrics/metric_names.h"

#include <string.h>

#include "common/base/text.h"
#include "common/io/rpc/manager_link.h"

const struct own_metric_info own_metrics[OWN_METRICS_COUNT] = {
#define X(id, subject, name, label, help) { subject, name, label, help },
	OWN_METRICS(X)
#undef X
};

static const struct {
	const char *prefix;
	const char *label;
} subjects[METRIC_SUBJECTS] = {
	[OF_CLUSTER] = { "ananta_", nullptr },  [OF_MANAGER] = { "ananta_manager_", "manager" },
	[OF_MUX] = { "ananta_mux_", "mux" },    [OF_HOST] = { "ananta_host_", "host" },
	[OF_VIP] = { "ananta_vip_", "vip" },    [OF_DIP] = { "ananta_dip_", "dip" },
	[OF_POOL] = { "ananta_pool_", "pool" }, [OF_VM] = { "ananta_vm_", "vm" },
};

const char *metric_subject_label(enum metric_subject subject)
{
	return subjects[subject].label;
}

const char *metric_format_own(enum own_metric metric, char *buf)
{
	const struct own_metric_info *info = &own_metrics[metric];
	text_format(buf, METRIC_NAME_BYTES, "%s%s", subjects[info->subject].prefix, info->name);
	return buf;
}

double metric_format_counter(enum metric_subject subject, const char *name, const struct counter_info *info, char *buf)
{
	const char *prefix = subjects[subject].prefix;
	size_t n = strlen(name);
	if (strcmp(name, LINK_CERTIFICATE_COUNTER) == 0) {
		text_format(buf, METRIC_NAME_BYTES, "%scertificate_left_seconds", prefix);
		return 24 * 3600;
	}
	bool is_time = n >= 3 && strcmp(name + n - 3, "_us") == 0;
	text_format(buf, METRIC_NAME_BYTES, "%s%.*s%s%s", prefix, (int)(is_time ? n - 2 : n), name,
	            is_time ? "seconds" : "", info != nullptr && info->type == GAUGE ? "" : "_total");
	return is_time ? 1e-6 : 1;
}
