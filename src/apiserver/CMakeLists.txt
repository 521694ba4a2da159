mk_room(apiserver FLOOR 4 USES base rt api cel pki store net netlink client quorum
  BY_PATH
    # Decoding, patches, field ownership, transports, and formats outside the API
    aggregation arguments audit backends bootstrap budget cacher configuration custom_resources definitions discovery errors
    flow front http local_client login registry requests resource_metrics resources verbs server.cc
    # Defaults, allocation and mutating admission change the tree before it is indexed.
    strategies/defaults strategies/metadata.cc strategies/strategy.cc admission/mutating
    strategies/service.cc strategies/service_addresses.cc strategies/service_allocator.cc strategies/service_defaults.cc
    strategies/service_families.cc strategies/service_ports.cc
    # CEL, and the schemas of custom resources
    strategies/cel_rules.cc strategies/definition_strategy.cc strategies/definition_validation.cc admission/policies
    admission/undone_push.cc
    # Messages to webhooks, configuration files and JWTs
    admission/webhooks admission/request.cc admission/image_policy.cc admission/plugin_options.cc admission/pod_security/options.cc
    auth/authorization_webhooks.cc auth/service_account_tokens.cc auth/token_issuer.cc)

# bootstrap/*.yaml are linked in as they are; the assembler sees no dependencies by itself.
set_source_files_properties(bootstrap/embedded.S PROPERTIES
  COMPILE_OPTIONS "-I${CMAKE_CURRENT_SOURCE_DIR}/bootstrap"
  OBJECT_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/bootstrap/policy.yaml;${CMAKE_CURRENT_SOURCE_DIR}/bootstrap/objects.yaml")
