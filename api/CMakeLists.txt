# The page for people, as C arrays.
file(GLOB page_files CONFIGURE_DEPENDS page/*.html page/*.css page/*.js)
add_executable(pack-page pack_page.c)
target_link_libraries(pack-page PkgConfig::zlib)
add_custom_command(OUTPUT page_files.c COMMAND pack-page page_files.c ${page_files} DEPENDS pack-page ${page_files} VERBATIM)
add_library(page_files OBJECT page_files.c)

# The gateway. http.c, request.c and standby.c alone know libmicrohttpd, auth.c alone libcrypto, coding.c (and pack_page.c) alone zlib.
add_executable(millrace-api main.c routes.c http.c incoming.c request.c standby.c talk.c coding.c visitor.c auth.c submit.c many.c orders.c options.c body.c ahead.c form.c spill.c blobs.c sweep.c jobs.c attempts.c reads.c list.c filter.c groups.c group_list.c states.c query.c longpoll.c range.c pieces.c result.c results.c pull.c stats.c served.c workers.c history.c events.c relay.c lost.c dead.c audit.c audit_json.c findings.c record_json.c output.c keeper.c said.c work.c why.c forecast.c acts.c pause.c bundles.c crowd.c lanes.c usher.c stranded.c room.c sender.c caller.c access.c keyfile.c programs.c environments.c callbacks.c schedules.c schedule.c schedule_copy.c join.c timetable.c cron.c zone.c posts.c receivers.c silent.c openapi.c openapi_type.c schemas.c)
target_sources(millrace-api PRIVATE page.c session.c snapshots.c counts.c quota.c accounts.c space.c $<TARGET_OBJECTS:page_files>)
# For the unit tests: what needs neither loop nor servers.
add_library(gateway_core STATIC forecast.c crowd.c said.c findings.c form.c coding.c visitor.c keyfile.c orders.c schedule.c cron.c zone.c proxies.c)
# zone.c alone knows GLib, and loads it.
add_library(glib_loaded INTERFACE)
target_include_directories(glib_loaded INTERFACE ${glib-2.0_INCLUDE_DIRS})
target_link_libraries(gateway_core PUBLIC glib_loaded ground PkgConfig::zlib)
target_link_libraries(millrace-api PRIVATE curl_loaded glib_loaded reclaim unbundle store broker blob kind_specs ground PkgConfig::libmicrohttpd PkgConfig::libcrypto PkgConfig::libuv PkgConfig::zlib)
# HTTPS: certificate.c and secure.c alone know GnuTLS.
target_sources(millrace-api PRIVATE certificate.c secure.c proxies.c)
target_link_libraries(millrace-api PRIVATE PkgConfig::gnutls)
install(TARGETS millrace-api RUNTIME)
install_manual(millrace-api 8 --man)
