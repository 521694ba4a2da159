# Profile-guided optimization of the static release (packaging/README.md). The counters belong to the statements of the source,
# so an unoptimized build for one processor records a profile that serves every architecture.

option(MK_RECORD_PROFILE "count executed statements in profiles/ of the build folder (scripts/release_profile.sh)" OFF)
option(MK_USE_PROFILE "optimize the static executable with packaging/profile.tar.xz" ON)

# The profile names a file-local function after the compiled file, which changes when its neighbours are joined differently.
set(stable_names "SHELL:-Xclang -main-file-name -Xclang mk")
# Boost and the C++ library get counters too. They are recorded with the release's own headers.
set(counted "${stable_names};SHELL:-mllvm -system-headers-coverage")

if(MK_RECORD_PROFILE)
  # With %c the counters are a shared mapping of the file, so killed processes count too.
  set(record -fprofile-instr-generate=${CMAKE_BINARY_DIR}/profiles/%m%c.profraw)
  add_compile_options(
    "$<$<COMPILE_LANGUAGE:CXX>:${record};-fprofile-update=atomic;SHELL:-mllvm -runtime-counter-relocation;${counted}>")
  add_compile_definitions(BOOST_ASIO_DISABLE_AWAITABLE_FRAME_RECYCLING)  # as in a release
  add_link_options($<$<LINK_LANGUAGE:CXX>:${record}>)
elseif(MK_STATIC AND MK_USE_PROFILE)
  set(archive ${CMAKE_SOURCE_DIR}/packaging/profile.tar.xz)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${archive})
  file(ARCHIVE_EXTRACT INPUT ${archive} DESTINATION ${CMAKE_BINARY_DIR})
  # The digest in a name makes a new file compile or link again. The path is relative for the compiler cache.
  file(SHA256 ${CMAKE_BINARY_DIR}/mk.profdata digest)
  file(RENAME ${CMAKE_BINARY_DIR}/mk.profdata ${CMAKE_BINARY_DIR}/${digest}.profdata)
  file(SHA256 ${CMAKE_BINARY_DIR}/functions.txt order)
  file(RENAME ${CMAKE_BINARY_DIR}/functions.txt ${CMAKE_BINARY_DIR}/${order}.order)
  set(MK_FUNCTION_ORDER -Wl,--symbol-ordering-file=${order}.order,--no-warn-symbol-ordering)
  # A function that has changed since the recording is compiled without a profile.
  set(quiet -Wno-profile-instr-out-of-date -Wno-profile-instr-unprofiled)
  add_compile_options("$<$<COMPILE_LANGUAGE:CXX>:-fprofile-instr-use=${digest}.profdata;${quiet};${counted}>")
endif()
