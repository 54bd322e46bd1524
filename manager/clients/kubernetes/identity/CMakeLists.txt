ananta_library(kube_identity SOURCES identity.c inquiry.c record.c DEPENDS kube_api kube_secret io tls)
