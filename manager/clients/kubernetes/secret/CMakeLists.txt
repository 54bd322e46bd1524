ananta_library(kube_secret SOURCES secret.c DEPENDS io tls)
