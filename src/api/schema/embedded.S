// The API facts, each as the build compressed it (CMakeLists.txt).
    .section .rodata
    .balign 16

    .global mk_api_schema_begin
    .global mk_api_schema_end
mk_api_schema_begin:
    .incbin "schema.zst"
mk_api_schema_end:

    .global mk_api_discovery_begin
    .global mk_api_discovery_end
mk_api_discovery_begin:
    .incbin "discovery.zst"
mk_api_discovery_end:

    .global mk_api_protobuf_begin
    .global mk_api_protobuf_end
mk_api_protobuf_begin:
    .incbin "protobuf.zst"
mk_api_protobuf_end:

    .global mk_api_presence_begin
    .global mk_api_presence_end
mk_api_presence_begin:
    .incbin "presence.zst"
mk_api_presence_end:

    .global mk_api_switched_off_begin
    .global mk_api_switched_off_end
mk_api_switched_off_begin:
    .incbin "switched_off.zst"
mk_api_switched_off_end:

    .global mk_api_enumerations_begin
    .global mk_api_enumerations_end
mk_api_enumerations_begin:
    .incbin "enumerations.zst"
mk_api_enumerations_end:

    .global mk_api_time_zones_begin
    .global mk_api_time_zones_end
mk_api_time_zones_begin:
    .incbin "time_zones.bin"
mk_api_time_zones_end:

    .section .note.GNU-stack,"",%progbits
