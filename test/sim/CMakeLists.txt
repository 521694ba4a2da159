# Whole servers in one process (README.md). Sees the insides of apiserver (its cache) and of quorum (what servers say
# to each other), which no room may.
file(GLOB tests CONFIGURE_DEPENDS *_test.cc)
mk_join_tests(joined ${tests})
add_executable(sim_test door.cc server.cc strikes.cc watch.cc witness.cc world.cc ${joined})
target_include_directories(sim_test PRIVATE "${CMAKE_CURRENT_SOURCE_DIR}" "${CMAKE_SOURCE_DIR}/src/apiserver"
  "${CMAKE_SOURCE_DIR}/src/quorum")
target_link_libraries(sim_test PRIVATE mk_apiserver mk_warnings mk_catch_main)
target_precompile_headers(sim_test REUSE_FROM mk_test_pch)
mk_tests_alone(sim_test ${tests})
add_test(NAME sim COMMAND sim_test)
add_dependencies(unit_tests sim_test)
