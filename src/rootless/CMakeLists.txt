mk_room(rootless FLOOR 9 SMALL USES base rt api host net netlink client instance preflight)
