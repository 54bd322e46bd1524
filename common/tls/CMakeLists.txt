ananta_library(tls SOURCES algorithms.c certificate.c credentials.c credentials_check.c credentials_files.c hello.c issuer.c pki.c session.c token_text.c DEPENDS model PkgConfig::OPENSSL)
