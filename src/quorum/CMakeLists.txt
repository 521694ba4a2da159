mk_room(quorum FLOOR 3 USES base rt store net pki)
if(CMAKE_BUILD_TYPE STREQUAL Dev)
  target_compile_definitions(mk_quorum PRIVATE MK_RAFT_INVARIANTS)
endif()

add_executable(log_bench EXCLUDE_FROM_ALL log/log_bench_main.cc)  # bench/README.md
target_include_directories(log_bench PRIVATE "${CMAKE_CURRENT_SOURCE_DIR}")
target_link_libraries(log_bench PRIVATE mk_quorum mk_warnings)
add_executable(store_bench EXCLUDE_FROM_ALL store_bench_main.cc)
target_link_libraries(store_bench PRIVATE mk_quorum mk_warnings)
