mk_room(client FLOOR 3 USES base rt api pki net)

add_executable(watch_bench EXCLUDE_FROM_ALL watch_bench_main.cc)  # bench/README.md
target_link_libraries(watch_bench PRIVATE mk_client mk_warnings)
