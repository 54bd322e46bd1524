ananta_library(kube_decode SOURCES annotations.c announce.c decode.c defaults.c option_value.c pool_policy.c reader.c selector.c service.c DEPENDS kube_objects io)
