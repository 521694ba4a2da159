mk_room(cmd FLOOR 12 SMALL USES base rt api pki net netlink host client apiserver instance snapshots restic backup migration node podnetwork runtime volumes kubelet
  kubectl console dns gateway doctor history alerts compat compose preflight rootless membership registry
  LINK mk_archive mk_re2
  BY_PATH source.cc)  # mk's own answers

include(commit)
add_executable(mk main_main.cc lookup_main.cc)
target_link_libraries(mk PRIVATE mk_cmd mk_warnings)
set_target_properties(mk PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}")
target_link_options(mk PRIVATE -Wl,--build-id=sha1)  # a crash logs it, and the symbol file has the same
target_link_options(mk PRIVATE -Wl,--wrap=getaddrinfo)  # lookup_main.cc
target_link_options(mk PRIVATE ${MK_FUNCTION_ORDER})  # scripts/cmake/profile.cmake
mk_add_commit(mk)
if(MK_STATIC)
  target_sources(mk PRIVATE static_main.cc)
endif()
if(NOT MK_SANITIZE)  # a sanitizer has to see every allocation
  target_sources(mk PRIVATE allocation_main.cc)
endif()
