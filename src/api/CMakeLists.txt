mk_room(api FLOOR 1 USES base LINK ${MK_LIBYAML_LIBRARY} mk_re2 ZLIB::ZLIB
  HOT json.cc object.cc raw_json.cc sort_keys.cc schema/decode.cc schema/duplicate_keys.cc schema/load.cc patch/field_set.cc
    views/document.cc views/view.cc)

# data/* are linked in by schema/embedded.S, the texts compressed to a fourteenth; the assembler sees no dependencies by itself.
set(facts "${CMAKE_CURRENT_BINARY_DIR}/facts")
file(MAKE_DIRECTORY "${facts}")
set(depends "${CMAKE_CURRENT_SOURCE_DIR}/data/time_zones.bin")
foreach(name schema discovery protobuf presence switched_off enumerations)
  add_custom_command(OUTPUT "${facts}/${name}.zst" DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/data/${name}.json"
    COMMAND ${CMAKE_COMMAND} -DIN=${CMAKE_CURRENT_SOURCE_DIR}/data/${name}.json -DOUT=${facts}/${name}.zst
      -P "${CMAKE_SOURCE_DIR}/scripts/cmake/compress.cmake")
  list(APPEND depends "${facts}/${name}.zst")
endforeach()
set_source_files_properties(schema/embedded.S PROPERTIES
  COMPILE_OPTIONS "-I${CMAKE_CURRENT_SOURCE_DIR}/data;-I${facts}" OBJECT_DEPENDS "${depends}")

# The views and editors are generated while configuring, so that editors and clang-tidy find them before any build.
find_program(MK_PYTHON python3 REQUIRED)
set(generator "${CMAKE_SOURCE_DIR}/scripts/cmake/api_views.py")
execute_process(COMMAND "${MK_PYTHON}" -B "${generator}" "${CMAKE_CURRENT_BINARY_DIR}/generated" COMMAND_ERROR_IS_FATAL ANY)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS
  "${generator}" data/schema.json data/presence.json data/enumerations.json)
target_include_directories(mk_api PUBLIC "${CMAKE_CURRENT_BINARY_DIR}/generated")

add_executable(views_bench EXCLUDE_FROM_ALL views/views_bench_main.cc)  # bench/README.md
target_link_libraries(views_bench PRIVATE mk_api mk_warnings)
