ananta_pure_library(kube_objects SOURCES objects.c problem.c DEPENDS model)
