# Toolchain of the static executables (packaging/): clang, lld and Debian's libraries for MK_ARCHITECTURE (amd64, arm64 or
# armhf) in MK_SYSROOT, which packaging/sysroot.sh makes.

set(MK_STATIC ON)
set(MK_STATIC_LINK -static-pie)
set(MK_ARCHITECTURE "amd64" CACHE STRING "as Debian calls it: amd64, arm64, armhf")
set(MK_SYSROOT "${CMAKE_CURRENT_LIST_DIR}/../../build/sysroot-${MK_ARCHITECTURE}" CACHE PATH "libraries of that architecture")
set(CMAKE_TRY_COMPILE_PLATFORM_VARIABLES MK_ARCHITECTURE MK_SYSROOT)

set(CMAKE_SYSTEM_NAME Linux)
if(MK_ARCHITECTURE STREQUAL amd64)
  set(CMAKE_SYSTEM_PROCESSOR x86_64)
  set(MK_TRIPLE x86_64-linux-gnu)
elseif(MK_ARCHITECTURE STREQUAL arm64)
  set(CMAKE_SYSTEM_PROCESSOR aarch64)
  set(MK_TRIPLE aarch64-linux-gnu)
elseif(MK_ARCHITECTURE STREQUAL armhf)
  set(CMAKE_SYSTEM_PROCESSOR armv7l)
  set(MK_TRIPLE arm-linux-gnueabihf)
  set(MK_STATIC_LINK -static)  # glibc has no start code for a static PIE on this processor
  # Dates after 2037 and large files, as Debian 13 compiles its libraries.
  add_compile_definitions(_TIME_BITS=64 _FILE_OFFSET_BITS=64)
else()
  message(FATAL_ERROR "no static executable for ${MK_ARCHITECTURE}")
endif()

if(NOT EXISTS "${MK_SYSROOT}")
  execute_process(COMMAND "${CMAKE_CURRENT_LIST_DIR}/../../packaging/sysroot.sh" ${MK_ARCHITECTURE} COMMAND_ERROR_IS_FATAL ANY)
endif()
get_filename_component(CMAKE_SYSROOT "${MK_SYSROOT}" ABSOLUTE)
set(CMAKE_LIBRARY_ARCHITECTURE ${MK_TRIPLE})
set(CMAKE_C_COMPILER_TARGET ${MK_TRIPLE})
set(CMAKE_CXX_COMPILER_TARGET ${MK_TRIPLE})
set(CMAKE_ASM_COMPILER_TARGET ${MK_TRIPLE})
set(CMAKE_EXE_LINKER_FLAGS_INIT "-fuse-ld=lld")
# packaging/sbom.py reads what the program that was linked last, mk, is made of.
add_link_options(-Wl,--dependency-file=linked.d)
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_INCLUDE ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_PACKAGE ONLY)
