ananta_library(bgp SOURCES bgp_config.c bird.c routes.c session_watch.c DEPENDS io)
