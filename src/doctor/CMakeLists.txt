mk_room(doctor FLOOR 3 USES base rt api pki compat policyrules SMALL
  BY_PATH policies.cc route_backends.cc)
