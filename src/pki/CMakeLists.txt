mk_room(pki FLOOR 1 USES base LINK OpenSSL::Crypto ${MK_YAML_LIBRARY})
