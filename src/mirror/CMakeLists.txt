mk_room(mirror FLOOR 4 SMALL USES base rt api pki netlink client VIEWS_ONLY)
if(MK_TESTS)
  target_compile_definitions(mirror_test PRIVATE MK_DRBD_STATES="${CMAKE_SOURCE_DIR}/test/machines/drbd_states.txt")
endif()
