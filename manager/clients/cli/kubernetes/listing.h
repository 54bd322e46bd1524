// Reads the input of `kubernetes plan` and `kubernetes values`. A file holds API objects in JSON or YAML: single ones or
// Lists, one after another.
#pragma once

#include "manager/clients/cli/shell/command.h"

struct kube_listing {
	json_t *services; // a list of those of type LoadBalancer
	json_t *namespaces; // likewise
	json_t *metallb; // likewise: the objects of its configuration
};

enum listing_purpose { LISTING_FOR_PLAN, LISTING_FOR_VALUES };

// Reads all files of -f, or else standard input. It prints its errors, and warns about the input that it skips. The
// caller frees the listing with kube_listing_fini, also after a failure.
NODISCARD enum status kube_listing_read(const struct options *o, enum listing_purpose purpose,
                                        struct kube_listing *ret_listing);
void kube_listing_fini(struct kube_listing *listing);
