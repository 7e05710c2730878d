# The private files of jobs in place: the client writes them, and the executor reads them.
add_library(voucher STATIC voucher.c identity.c seal.c)
target_link_libraries(voucher PUBLIC ground sha256 PRIVATE PkgConfig::libcrypto)
