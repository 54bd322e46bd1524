ananta_pure_library(kube_objects SOURCES objects.c options.c pool_policy.c problem.c selector.c DEPENDS model)
