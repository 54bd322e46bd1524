# Debian cannot link GnuTLS statically. A program that stands alone serves only plain HTTP, so it takes libmicrohttpd's archive with a stand-in
# for each GnuTLS symbol that this version of the archive refers to.
find_library(ANANTA_microhttpd_ARCHIVE libmicrohttpd.a HINTS ${MHD_LIBRARY_DIRS} REQUIRED)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${ANANTA_microhttpd_ARCHIVE})
execute_process(COMMAND ${CMAKE_NM} --undefined-only ${ANANTA_microhttpd_ARCHIVE} OUTPUT_VARIABLE symbols ERROR_QUIET COMMAND_ERROR_IS_FATAL ANY)
string(REGEX MATCHALL " gnutls_[a-z0-9_]+" symbols "${symbols}")
list(REMOVE_DUPLICATES symbols)
list(TRANSFORM symbols REPLACE "^ (gnutls_global_(de)?init)$" "STAND_IN(\\1, succeed)")
list(TRANSFORM symbols REPLACE "^ (.+)$" "STAND_IN(\\1, fail)")
list(JOIN symbols "\n" STAND_INS)
configure_file(no_gnutls.c.in no_gnutls.c @ONLY)
ananta_library(no_gnutls SOURCES ${CMAKE_CURRENT_BINARY_DIR}/no_gnutls.c)

add_library(microhttpd_plain STATIC IMPORTED GLOBAL)
set_target_properties(microhttpd_plain PROPERTIES IMPORTED_LOCATION ${ANANTA_microhttpd_ARCHIVE} INTERFACE_LINK_LIBRARIES no_gnutls)

ananta_library(http SOURCES body.c listener.c request.c server.c syntax.c
  DEPENDS io "$<IF:$<BOOL:$<TARGET_PROPERTY:ANANTA_LINKS_ARCHIVES>>,microhttpd_plain,PkgConfig::MHD>")
ananta_library(metrics_page SOURCES page_server.c DEPENDS http metrics_text)

pkg_check_modules(GNUTLS REQUIRED IMPORTED_TARGET GLOBAL gnutls)
ananta_library(https SOURCES tls.c DEPENDS http PkgConfig::GNUTLS)
