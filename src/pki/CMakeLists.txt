mk_room(pki FLOOR 1 USES base LINK OpenSSL::Crypto yaml-cpp)
