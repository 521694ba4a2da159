mk_room(compose FLOOR 4 SMALL USES base rt api pki host client volumes
  BY_PATH cluster/engine.cc)  # the output of Docker and Podman
