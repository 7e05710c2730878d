# The RabbitMQ client. No other target links librabbitmq.
add_library(broker STATIC broker.c account.c loop.c conn.c login.c frames.c control.c topology.c publish.c probe.c consume.c wire.c wire_options.c browse.c letter.c burial.c)
target_link_libraries(broker PUBLIC ground PkgConfig::libuv PRIVATE tls PkgConfig::librabbitmq)
