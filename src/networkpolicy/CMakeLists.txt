mk_room(networkpolicy FLOOR 4 USES base rt api policyrules netlink firewall client)

add_executable(filter_bench EXCLUDE_FROM_ALL filter_bench_main.cc)  # bench/README.md
target_include_directories(filter_bench PRIVATE "${CMAKE_CURRENT_SOURCE_DIR}")
target_link_libraries(filter_bench PRIVATE mk_networkpolicy mk_warnings)
