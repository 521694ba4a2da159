mk_room(mirror FLOOR 4 SMALL USES base rt api pki netlink client volumes VIEWS_ONLY)
