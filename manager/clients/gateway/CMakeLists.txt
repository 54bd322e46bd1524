ananta_library(gateway_config SOURCES config.c DEPENDS gateway_request)

ananta_library(gateway_request SOURCES request/arguments.c request/proxies.c request/reply.c request/route.c request/sender.c request/sign_on.c DEPENDS http manager_api PkgConfig::ZLIB)

ananta_library(gateway SOURCES
  allowance.c
  answer.c
  call.c
  callers.c
  exchange.c
  files.c
  gateway.c
  metrics_page.c
  path_guard.c
  persons.c
  shared.c
  streams.c
  upkeep/upkeep.c
  work/answer_cache.c
  work/budget.c
  work/leader_watch.c
  work/sampler.c
  work/scheduler.c
  work/workers.c
  DEPENDS gateway_config gateway_request https)

ananta_program(ananta-gateway SOURCES main.c DEPENDS gateway)

# The program finds the console relative to itself, so a build has it where a package does.
file(MAKE_DIRECTORY ${CMAKE_BINARY_DIR}/share/ananta)
file(CREATE_LINK ${CMAKE_SOURCE_DIR}/manager/clients/console ${CMAKE_BINARY_DIR}/share/ananta/console SYMBOLIC)
