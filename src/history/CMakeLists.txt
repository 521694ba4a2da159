mk_room(history FLOOR 2 SMALL USES base rt api)
