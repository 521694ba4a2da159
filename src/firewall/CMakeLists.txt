mk_room(firewall FLOOR 3 USES base rt netlink)
