// Reads the value of one option, for an annotation or a default. Fuzz targets: tests/fuzz/kube_objects and kube_config.
#pragma once

#include "manager/clients/kubernetes/core/objects/options.h"

// Parses the value of an annotation from KUBE_OPTION_IP_MODE on. *ret_number is as the VIP's struct has it, and a name
// is only checked. Returns ERR_INVALID with a message that begins with "must be".
NODISCARD int kube_option_parse(const struct kube_option_row *row, const char *text, uint64_t *ret_number,
                                struct error *err);

// Returns the words that the option accepts, or NULL if it takes a number or a name.
const struct field_word *kube_option_words(const struct kube_option_row *row);
