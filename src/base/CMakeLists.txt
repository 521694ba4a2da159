mk_room(base FLOOR 0 LINK ${MK_FMT} ${MK_SPDLOG} ${MK_ZSTD_LIBRARY}
  HOT block_pool.cc crc32c.cc hash.cc strings.cc utf8.cc)
if(CMAKE_BUILD_TYPE STREQUAL Dev)
  target_compile_definitions(mk_base PRIVATE MK_FAILPOINTS)
endif()
