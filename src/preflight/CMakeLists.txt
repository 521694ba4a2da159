mk_room(preflight FLOOR 8 SMALL USES base rt api pki net netlink client firewall restic mirror podnetwork runtime gateway instance
  BY_PATH open_ports.cc)  # the node's note
