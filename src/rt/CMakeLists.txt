mk_room(rt FLOOR 1 USES base)
if(CMAKE_BUILD_TYPE STREQUAL Dev)
  target_compile_definitions(mk_rt PRIVATE MK_CHECK_LOOPS)
endif()
