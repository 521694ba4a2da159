# The protections of a release against memory errors. scripts/lint/check_hardening.py reads them back from the executable.
# -DMK_HARDEN=OFF exists to measure what they cost.

option(MK_HARDEN "compile with protections against memory errors" ON)
if(NOT MK_HARDEN)
  return()
endif()

# Every build type has the C++ library's assertions, so that all tests run with the checks that abort a release.
add_compile_definitions(_GLIBCXX_ASSERTIONS)
if(NOT CMAKE_BUILD_TYPE STREQUAL Release)
  return()
endif()

set(flags -fPIE -fstack-protector-strong -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3)
# ARM64 has no BTI: clang 19 does not mark landing pads, to which libgcc's unwinder branches indirectly, so the first
# exception would end the process on a processor that enforces BTI.
# clang has neither stack-clash protection nor branch protection for 32-bit ARM.
if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64")
  list(APPEND flags -fstack-clash-protection -fcf-protection=full)
elseif(CMAKE_SYSTEM_PROCESSOR MATCHES "aarch64")
  list(APPEND flags -fstack-clash-protection -mbranch-protection=pac-ret)
endif()
add_compile_options(${flags})
add_link_options(-Wl,-z,relro,-z,now,-z,noexecstack)
if(NOT MK_STATIC)
  add_link_options($<$<LINK_LANGUAGE:CXX>:-pie>)  # not the static supervisor
endif()
