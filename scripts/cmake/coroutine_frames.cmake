# Builds coroutine_frames.cc for the compiler itself, and has all C++ compiled with it.

set(mk_pass_source ${CMAKE_CURRENT_LIST_DIR}/coroutine_frames.cc)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${mk_pass_source})
# Named after its text: Ninja and the compiler cache see only the name.
file(SHA1 ${mk_pass_source} mk_pass_hash)
set(mk_pass ${CMAKE_BINARY_DIR}/coroutine_frames-${mk_pass_hash}.so)

if(NOT EXISTS ${mk_pass})
  string(REGEX MATCH "^[0-9]+" mk_llvm ${CMAKE_CXX_COMPILER_VERSION})
  find_program(MK_LLVM_CONFIG llvm-config-${mk_llvm})
  if(MK_LLVM_CONFIG)
    execute_process(COMMAND ${MK_LLVM_CONFIG} --includedir OUTPUT_VARIABLE mk_llvm_include OUTPUT_STRIP_TRAILING_WHITESPACE)
  endif()
  if(NOT EXISTS "${mk_llvm_include}/llvm/Passes/PassPlugin.h")
    message(FATAL_ERROR "clang ${mk_llvm} needs a pass of ours to compile coroutines for ARM: apt-get install llvm-${mk_llvm}-dev")
  endif()
  execute_process(COMMAND ${CMAKE_CXX_COMPILER} -std=c++17 -shared -fPIC -fno-rtti -isystem ${mk_llvm_include}
                          ${mk_pass_source} -o ${mk_pass} COMMAND_ERROR_IS_FATAL ANY)
endif()
add_compile_options($<$<COMPILE_LANGUAGE:CXX>:-fpass-plugin=${mk_pass}>)
