ananta_pure_library(kube_watch SOURCES election.c follower.c splitter.c DEPENDS base)
