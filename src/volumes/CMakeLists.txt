mk_room(volumes FLOOR 3 SMALL USES base rt api host)
