#include "manager/clients/api/base/uncertain_time.h"

#include "manager/clients/api/base/operation.h"
#include "manager/core/clock/clock_record.h"

void uncertain_time_mark(json_t *answer, const struct time_spans *spans, uint64_t since_ms, uint64_t until_ms)
{
	struct time_span span;
	if (!time_spans_find(spans, since_ms, until_ms, &span))
		return;
	json_object_set_new(
		answer, "time_uncertain",
		json_pack("{s:o, s:o}", "since", json_from_time(span.since_ms), "until", json_from_time(span.until_ms)));
}

json_t *uncertain_time_explain(const json_t *answer)
{
	const json_t *span = json_object_get(answer, "time_uncertain");
	for (size_t i = 0; span == nullptr && i < json_array_size(answer); i++)
		span = json_object_get(json_array_get(answer, i), "time_uncertain");
	if (span == nullptr)
		return nullptr;
	return json_sprintf("the time is uncertain: the managers have believed a wrong clock, so dates from %s until %s "
	                    "may be wrong",
	                    json_given(span, "since") != nullptr ? json_get_text(span, "since") : "an unknown time",
	                    json_given(span, "until") != nullptr ? json_get_text(span, "until") : "now");
}
