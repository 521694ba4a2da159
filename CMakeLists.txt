cmake_minimum_required(VERSION 3.24)
include(${CMAKE_CURRENT_LIST_DIR}/scripts/cmake/compiler.cmake)
project(mk VERSION 0.1.0 LANGUAGES C CXX ASM)

list(APPEND CMAKE_MODULE_PATH "${CMAKE_SOURCE_DIR}/scripts/cmake")
include(toolchain)
include(hardening)
include(rooms)
include(gzipped)

enable_testing()
add_subdirectory(third_party)

# The house, from the ground up. A room may use only rooms of lower floors: scripts/cmake/rooms.cmake
# refuses anything else while configuring.
add_subdirectory(src)
if(MK_TESTS)
  add_subdirectory(test/sim)
endif()
