ananta_pure_library(kube_mapping SOURCES address.c agreement.c backends.c draft.c fallback.c labels.c mapping.c node_set.c options.c pool_choice.c pools.c ports.c subset.c DEPENDS kube_objects)
