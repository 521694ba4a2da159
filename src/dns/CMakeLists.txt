mk_room(dns FLOOR 4 VIEWS_ONLY USES base rt api net netlink client LINK mk_re2)
