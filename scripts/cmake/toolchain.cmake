# Compilers, flags and libraries: everything about the build that is not about the house.

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE OFF)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release CACHE STRING "Release or Dev" FORCE)
endif()

if(CMAKE_CXX_COMPILER_ID MATCHES Clang)
  # Before version 16, clang's optimizer leaves variables of a coroutine on the stack across a suspension on ARM.
  if(CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16)
    message(FATAL_ERROR "mk needs clang 16 or later, and is tested with clang 19; ${CMAKE_CXX_COMPILER} is "
      "${CMAKE_CXX_COMPILER_VERSION}. Install clang 19 and configure again with --fresh.")
  endif()
  add_link_options(-fuse-ld=lld)
  # libstdc++ 12 calls a function that it has deprecated itself, and clang 19 would warn at every std::stable_sort.
  add_compile_options(-U__DEPRECATED)
endif()

# "Dev" is fast to build. Its back traces name functions; their lines would cost a tenth of the time, so only sanitizers
# have them (for a debugger: -DCMAKE_CXX_FLAGS=-g). Asserts stay on in every type (MK_ASSERT). FORCE: project() has put
# empty ones into the cache already.
set(CMAKE_CXX_FLAGS_DEV "-O0" CACHE STRING "" FORCE)
set(CMAKE_C_FLAGS_DEV "-O0" CACHE STRING "" FORCE)
set(CMAKE_CXX_FLAGS_RELEASE "-O2 -ffunction-sections -fdata-sections" CACHE STRING "" FORCE)
set(CMAKE_C_FLAGS_RELEASE "-O2 -ffunction-sections -fdata-sections" CACHE STRING "" FORCE)
set(MK_RELEASE_LINK "-Wl,--gc-sections -Wl,-O2")  # O2: strings that end alike are stored once
if(CMAKE_CXX_COMPILER_ID MATCHES Clang)
  # Its optimizer looks up to four times for calls that have become direct. That takes a tenth of the time and finds none.
  add_compile_options("$<$<AND:$<CONFIG:Release>,$<COMPILE_LANGUAGE:CXX>>:SHELL:-mllvm -max-devirt-iterations=0>")
  # free() needs no size, and computing one at every delete is 3 % of the code.
  add_compile_options("$<$<AND:$<CONFIG:Release>,$<COMPILE_LANGUAGE:CXX>>:-fno-sized-deallocation>")
  # Asio inlines a cache of two frames into every coroutine. malloc's own per-thread cache does the same job.
  add_compile_definitions($<$<CONFIG:Release>:BOOST_ASIO_DISABLE_AWAITABLE_FRAME_RECYCLING>)
  # Equal functions once (only where nobody compares their addresses): 4 % of the binary, which is memory too. lld.
  string(APPEND MK_RELEASE_LINK " -Wl,--icf=safe")
endif()
set(CMAKE_EXE_LINKER_FLAGS_RELEASE "${MK_RELEASE_LINK}" CACHE STRING "" FORCE)

if(NOT CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|i.86")
  add_compile_options(-fsigned-char)  # as on x86; ARM's own has no sign
endif()

option(MK_FUZZ "build the libFuzzer targets (*_fuzz.cc), everything instrumented; clang only" OFF)
if(MK_FUZZ)
  if(NOT CMAKE_CXX_COMPILER_ID MATCHES Clang)
    message(FATAL_ERROR "MK_FUZZ needs clang: use a preset with clang, such as asan")
  endif()
  set(MK_SANITIZE "address,undefined" CACHE STRING "sanitizers, as -fsanitize= takes them" FORCE)
  # libFuzzer reads all counters after each input, so a target drops the functions that it cannot reach.
  add_compile_options(-fsanitize=fuzzer-no-link -ffunction-sections -fdata-sections)
  add_link_options(-Wl,--gc-sections)
endif()

set(MK_SANITIZE "" CACHE STRING "sanitizers, as -fsanitize= takes them")
if(MK_SANITIZE)
  add_compile_options(-fsanitize=${MK_SANITIZE} -g1 -fno-omit-frame-pointer -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${MK_SANITIZE})
  # Asio would keep the frames of ended coroutines for the next ones, and nobody could see that they are used too late.
  add_compile_definitions(BOOST_ASIO_DISABLE_AWAITABLE_FRAME_RECYCLING BOOST_ASIO_DISABLE_SMALL_BLOCK_RECYCLING)
endif()

option(MK_COVERAGE "count executed lines in profiles/ of the build folder (scripts/coverage.sh)" OFF)
if(MK_COVERAGE)
  # With %c the counters are a shared mapping of the file, so killed and sandboxed processes count too.
  set(profile -fprofile-instr-generate=${CMAKE_BINARY_DIR}/profiles/%m%c.profraw)
  add_compile_options("$<$<COMPILE_LANGUAGE:CXX>:${profile};-fcoverage-mapping;SHELL:-mllvm -runtime-counter-relocation>")
  add_link_options($<$<LINK_LANGUAGE:CXX>:${profile}>)
endif()

include(profile)

find_program(MK_CCACHE ccache)
if(MK_CCACHE)
  set(CMAKE_C_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env CCACHE_BASEDIR=${CMAKE_SOURCE_DIR}
      CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1 CCACHE_PCH_EXTSUM=1 CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime ${MK_CCACHE})
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_C_COMPILER_LAUNCHER})
endif()

# The precompiled header by the compiler's own option: behind -Xclang its path would tell checkouts apart in the
# compiler cache.
if(CMAKE_CXX_COMPILER_ID MATCHES Clang)
  set(CMAKE_CXX_COMPILE_OPTIONS_USE_PCH -include-pch <PCH_FILE>)
endif()

# Two compilations of Beast+SSL at once would need 2 GB; everything else runs freely.
set_property(GLOBAL PROPERTY JOB_POOLS heavy=1)

if(MK_STATIC)  # static.cmake
  set(CMAKE_FIND_LIBRARY_SUFFIXES .a)
  add_link_options(${MK_STATIC_LINK} -Wl,--pack-dyn-relocs=relr)
  # The file names in assertions must depend neither on the checkout's place nor on ccache. ccache makes paths relative to the
  # build directory, and a precompiled header puts that directory before them. clang removes the longest prefix that matches.
  add_compile_options(-ffile-prefix-map=${CMAKE_BINARY_DIR}/=)
  foreach(folder ${CMAKE_SOURCE_DIR} ${CMAKE_SYSROOT})
    cmake_path(RELATIVE_PATH folder BASE_DIRECTORY ${CMAKE_BINARY_DIR} OUTPUT_VARIABLE relative)
    foreach(prefix ${folder} ${relative} ${CMAKE_BINARY_DIR}/${relative})
      add_compile_options(-ffile-prefix-map=${prefix}/=)
    endforeach()
  endforeach()
endif()
find_package(Threads REQUIRED)
find_package(OpenSSL 3 REQUIRED)
find_package(CURL REQUIRED)
find_package(SQLite3 REQUIRED)
find_package(fmt REQUIRED)
find_package(spdlog REQUIRED)
find_path(MK_YAML_INCLUDE yaml-cpp/yaml.h REQUIRED)
find_library(MK_YAML_LIBRARY yaml-cpp REQUIRED)
find_path(MK_LIBYAML_INCLUDE yaml.h REQUIRED)
find_library(MK_LIBYAML_LIBRARY NAMES libyaml.a yaml REQUIRED)
find_library(MK_CRYPT_LIBRARY crypt REQUIRED)
find_package(ZLIB REQUIRED)
find_path(MK_NGHTTP2_INCLUDE nghttp2/nghttp2.h REQUIRED)
find_library(MK_NGHTTP2_LIBRARY nghttp2 REQUIRED)
find_path(MK_ZSTD_INCLUDE zstd.h REQUIRED)
find_library(MK_ZSTD_LIBRARY zstd REQUIRED)
find_path(MK_ARCHIVE_INCLUDE archive.h REQUIRED)
foreach(part archive lzma bz2)
  string(TOUPPER ${part} name)
  find_library(MK_${name}_LIBRARY NAMES lib${part}.a ${part} REQUIRED)
endforeach()
set(MK_FMT fmt::fmt)
set(MK_SPDLOG spdlog::spdlog)
if(MK_STATIC)  # Debian has no static ones of these two
  set(MK_FMT mk_fmt)  # third_party/
  set(MK_SPDLOG spdlog::spdlog_header_only)
  set_target_properties(spdlog::spdlog_header_only PROPERTIES INTERFACE_LINK_LIBRARIES "${MK_FMT};Threads::Threads")
endif()
# Since 2023 RE2 needs Abseil, of which it lists the parts in its pkg-config file.
find_package(PkgConfig REQUIRED)
if(MK_STATIC)
  set(ENV{PKG_CONFIG_LIBDIR} "${CMAKE_SYSROOT}/usr/lib/${CMAKE_LIBRARY_ARCHITECTURE}/pkgconfig")
endif()
pkg_check_modules(MK_RE2 REQUIRED re2)
add_library(mk_re2 INTERFACE)
target_link_libraries(mk_re2 INTERFACE ${MK_RE2_LIBRARIES})
find_package(Boost 1.81 REQUIRED)

# The unit tests take Catch2 2 or 3. Without it the build has mk alone.
find_package(Catch2 QUIET)
set(MK_TESTS ${Catch2_FOUND})
if(NOT MK_TESTS)
  message(STATUS "Catch2 is not installed: the unit tests are not built")
endif()

# Interface of everything that comes from Boost: compiled once in third_party/boost_impl.
add_library(mk_flags INTERFACE)
target_compile_definitions(mk_flags INTERFACE
  BOOST_ASIO_SEPARATE_COMPILATION BOOST_BEAST_SEPARATE_COMPILATION
  BOOST_ASIO_NO_DEPRECATED BOOST_JSON_NO_LIB BOOST_CONTAINER_NO_LIB
  BOOST_ASIO_DISABLE_BOOST_COROUTINE BOOST_ALLOW_DEPRECATED_HEADERS)
target_link_libraries(mk_flags INTERFACE Threads::Threads)
target_include_directories(mk_flags SYSTEM INTERFACE ${Boost_INCLUDE_DIRS})
if(fmt_VERSION VERSION_GREATER_EQUAL 12.2)  # Its core.h would lack fmt::format.
  target_compile_definitions(mk_flags INTERFACE FMT_DEPRECATED_HEAVY_CORE)
endif()

add_library(mk_warnings INTERFACE)
target_compile_options(mk_warnings INTERFACE -Wall -Wextra -Wshadow -Wno-unused-parameter -Werror=thread-safety)

add_library(mk_nghttp2 INTERFACE)
target_include_directories(mk_nghttp2 SYSTEM INTERFACE ${MK_NGHTTP2_INCLUDE})
target_link_libraries(mk_nghttp2 INTERFACE ${MK_NGHTTP2_LIBRARY})

# Static: the shared one brings XML, ICU and ACLs into memory with every start, for formats that mk never reads.
add_library(mk_archive INTERFACE)
target_include_directories(mk_archive SYSTEM INTERFACE ${MK_ARCHIVE_INCLUDE})
target_link_libraries(mk_archive INTERFACE ${MK_ARCHIVE_LIBRARY} ${MK_LZMA_LIBRARY} ${MK_BZ2_LIBRARY} ${MK_ZSTD_LIBRARY}
                                           ZLIB::ZLIB)
target_link_options(mk_archive INTERFACE -Wl,--gc-sections)  # what nobody calls asks for those libraries

# ISA-L decodes the gzip of images wherever its header is (src/runtime/images/gzip_decoder.cc), and zlib elsewhere.
# src/net/gzip_writer.cc compresses with it.
add_library(mk_isal INTERFACE)
find_path(MK_ISAL_INCLUDE isa-l/igzip_lib.h)
if(MK_ISAL_INCLUDE)
  find_library(MK_ISAL_LIBRARY isal REQUIRED)
  target_link_libraries(mk_isal INTERFACE ${MK_ISAL_LIBRARY})
else()
  message(STATUS "ISA-L is not installed: zlib decodes images, which takes longer")
endif()
