mk_room(apiserver FLOOR 4 USES base rt api cel pki store net netlink client quorum)

# bootstrap/*.yaml are linked in as they are; the assembler sees no dependencies by itself.
set_source_files_properties(bootstrap/embedded.S PROPERTIES
  COMPILE_OPTIONS "-I${CMAKE_CURRENT_SOURCE_DIR}/bootstrap"
  OBJECT_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/bootstrap/policy.yaml;${CMAKE_CURRENT_SOURCE_DIR}/bootstrap/objects.yaml")
