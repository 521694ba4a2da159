mk_room(preflight FLOOR 8 SMALL USES base rt api netlink firewall restic mirror podnetwork runtime instance)
