mk_room(controller FLOOR 4 USES base rt api cel pki client net
  VIEWS_ONLY EXCEPT admissionpolicy helmchart upgradeplan)

# Tests hold what controllers do against the roles that clusters start with.
if(MK_TESTS)
  target_compile_definitions(controller_test PRIVATE
    "MK_DEFAULT_POLICY=\"${CMAKE_SOURCE_DIR}/src/apiserver/bootstrap/policy.yaml\"")
endif()
