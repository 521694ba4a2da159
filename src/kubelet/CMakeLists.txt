# The supervisor of a pod (supervisor/supervisor_main.cc): a program of its own, tiny and static, embedded below.
add_executable(mk-supervisor supervisor/supervisor_main.cc)
target_compile_options(mk-supervisor PRIVATE -Os -g0 -fno-exceptions -fno-rtti -fno-threadsafe-statics -Wall -Wextra -Wshadow)
target_link_options(mk-supervisor PRIVATE -static -Wl,--gc-sections -Wl,-s)
if(MK_SANITIZE)  # no sanitizer works in a static program without the C++ library
  target_compile_options(mk-supervisor PRIVATE -fno-sanitize=all)
  target_link_options(mk-supervisor PRIVATE -fno-sanitize=all)
endif()
if(MK_COVERAGE)
  target_compile_options(mk-supervisor PRIVATE -fno-profile-instr-generate -fno-coverage-mapping)
endif()
set_target_properties(mk-supervisor PROPERTIES LINKER_LANGUAGE C)

mk_room(kubelet FLOOR 4 USES base rt api pki net netlink client LINK mk_archive mk_re2)

set(packed "${CMAKE_CURRENT_BINARY_DIR}/mk-supervisor.zst")
add_custom_command(OUTPUT "${packed}" DEPENDS mk-supervisor
  COMMAND ${CMAKE_COMMAND} -DIN=$<TARGET_FILE:mk-supervisor> -DOUT=${packed} -P "${CMAKE_SOURCE_DIR}/scripts/cmake/compress.cmake")
set_source_files_properties(supervisor/embed.S PROPERTIES
  OBJECT_DEPENDS "${packed}"
  COMPILE_DEFINITIONS "MK_SUPERVISOR_PATH=\"${packed}\"")
