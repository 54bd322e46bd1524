// The value of one option: from a Service's annotation, from the Services of a shared address, or from a default.
// Private to this folder.
#pragma once

#include "manager/clients/kubernetes/core/mapping/draft.h"

// As the VIP has it.
struct kube_value {
	uint64_t number;
	bool is_set;
	bool is_default; // no Service has asked for it
	char text[NAME_BYTES];
};

// Reads the option's value from `object`, which is a VIP or an endpoint, depending on the row's scope. The value is not
// set if `object` is NULL.
struct kube_value kube_value_read(const void *object, const struct kube_option_row *row);
// Writes the option's value into `object`, which is a VIP or an endpoint, depending on the row's scope.
void kube_value_write(void *object, const struct kube_option_row *row, const struct kube_value *v);

// Returns true if a member or a default has the option, even with an unclear value.
bool kube_value_is_mentioned(const struct kube_draft *d, enum kube_option option);

// Returns the member's value for an option of a port, or else the default. `in_force` is not set if the port is new.
struct kube_value kube_value_of_member(const struct kube_draft *d, struct kube_member *m,
                                       const struct kube_option_row *row, const struct kube_value *in_force);

// Chooses one value for an option of the whole address, from the members' requests or the default. Members whose value
// loses get a problem.
struct kube_value kube_value_agree(const struct kube_draft *d, const struct kube_option_row *row,
                                   const struct kube_value *in_force);

// Returns true if this member may impose the value on the whole address.
bool kube_value_may_decide(const struct kube_draft *d, const struct kube_member *m, const struct kube_option_row *row,
                           const struct kube_value *value, const struct kube_value *in_force);
