mk_room(policyrules FLOOR 2 USES base api)
