mk_room(proxy FLOOR 4 VIEWS_ONLY USES base rt api net netlink firewall client)
